package zkprov;

import java.io.File;
import java.util.Arrays;
import java.util.Map;
import java.util.Properties;
import javax.security.auth.kerberos.KerberosPrincipal;
import javax.security.auth.kerberos.KeyTab;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;

/** Explains the failed logins for which ZooKeeper's own message misleads. */
final class Logins {
    static final String FILE = "java.security.auth.login.config";

    private Logins() {}

    /** ZooKeeper reports each error of syntax as a missing section. */
    static void checkFile() throws Failure {
        if (System.getProperty(FILE) == null) {
            return;
        }
        try {
            Configuration.getConfiguration();
        } catch (SecurityException error) {
            // Java quotes the word at which it has stopped, and that may be a password
            String words = Failure.wordsOf(error).replaceAll("(, (found|read) (?!\\[?end of file)|system property ).*", "");
            throw new Failure("Java rejects " + System.getProperty(FILE) + ": " + words.replace("IOException: ", ""));
        }
    }

    /** ZooKeeper does not say that it has asked a KDC. If a keytab has no key for Java, it says that it lacks a password. */
    static void checkKeytabs(Exception error, Properties settings) throws Failure {
        if (!isOfLogin(error)) {
            return;
        }
        String[] sections = {
            System.getProperty("zookeeper.sasl.serverconfig", "Server"),
            settings.getProperty("quorum.auth.server.saslLoginContext", "QuorumServer").trim(),
            settings.getProperty("quorum.auth.learner.saslLoginContext", "QuorumLearner").trim(),
        };
        boolean asksKdc = false;
        for (String section : sections) {
            AppConfigurationEntry[] modules = Configuration.getConfiguration().getAppConfigurationEntry(section);
            for (AppConfigurationEntry module : modules == null ? new AppConfigurationEntry[0] : modules) {
                checkKeytab(module.getOptions());
                asksKdc |= module.getLoginModuleName().endsWith(".Krb5LoginModule");
            }
        }
        if (asksKdc) {
            throw new Failure("its Kerberos login fails: " + Failure.wordsOf(error).replaceFirst(".*(?=LoginException)", ""));
        }
    }

    /** ZooKeeper does not always keep the cause of a failed login, so the place of the error counts. */
    private static boolean isOfLogin(Throwable error) {
        if (error == null) {
            return false;
        }
        return runsIn(error.getStackTrace(), ".*(configureSaslLogin|SaslQuorumAuth).*") || isOfLogin(error.getCause());
    }

    private static void checkKeytab(Map<String, ?> options) throws Failure {
        String keytab = (String) options.get("keyTab");
        String principal = (String) options.get("principal");
        if (keytab == null || principal == null || principal.equals("*")) {
            return;
        }
        File file = new File(keytab.replaceFirst("(?i)^file:", ""));
        if (KeyTab.getUnboundInstance(file).getKeys(new KerberosPrincipal(principal)).length == 0) {
            throw new Failure(keytab + " has no key of " + principal + " that this Java accepts, such as AES");
        }
    }

    static boolean waitsForKdc(Thread thread) {
        return runsIn(thread.getStackTrace(), ".*sun\\.security\\.krb5\\.KdcComm.*");
    }

    private static boolean runsIn(StackTraceElement[] frames, String pattern) {
        return Arrays.stream(frames).anyMatch(frame -> frame.toString().matches(pattern));
    }
}
