package zkprov;

import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;

/** A failure that the trial describes itself. */
final class Failure extends IOException {
    private static final long serialVersionUID = 1;

    Failure(String words) {
        super(words);
    }

    /** One line with the messages of the chained errors. */
    static String wordsOf(Throwable error) {
        List<String> parts = new ArrayList<>();
        for (Throwable each = error; each != null && parts.size() < 20; each = each.getCause()) {
            Throwable cause = each.getCause();
            boolean isWrapper = each instanceof InvocationTargetException || each instanceof ExecutionException;
            boolean repeatsCause = cause != null && cause.toString().equals(each.getMessage());
            if (!isWrapper && !repeatsCause) {
                parts.add(cause == null ? wordsOfRoot(each) : contextOf(each));
            }
        }
        String words = "";
        for (String part : parts) {
            // many errors repeat the message of their cause
            if (!words.contains(part) && !words.endsWith(": " + part.replaceFirst("^\\w+: ", ""))) {
                words += (words.isEmpty() ? "" : ": ") + part;
            }
        }
        return words.replaceAll("\\s+", " ").replaceAll("\\b(?:[a-z0-9]+\\.)+(\\w+(?:Exception|Error))", "$1").trim();
    }

    /** The error's message. If it has none, the class of ZooKeeper in which it has happened. */
    private static String contextOf(Throwable error) {
        return error.getMessage() != null ? error.getMessage().trim() : placeOf(error.getCause());
    }

    private static String wordsOfRoot(Throwable error) {
        if (error instanceof Failure) {
            return error.getMessage();
        }
        String words = error.getClass().getSimpleName() + (error.getMessage() == null ? "" : ": " + error.getMessage());
        return error.getMessage() == null ? words + " in " + placeOf(error) : words;
    }

    private static String placeOf(Throwable error) {
        for (StackTraceElement frame : error.getStackTrace()) {
            if (frame.getClassName().startsWith("org.apache.")) {
                return frame.getClassName().replaceAll(".*\\.", "");
            }
        }
        return "Java";
    }
}
