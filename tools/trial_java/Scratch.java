package zkprov;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;

/** The folder and the ports of a trial, and the settings that keep ZooKeeper within them. */
final class Scratch {
    static final String LOOPBACK = "127.0.0.1";
    private static final String PATTERN = "%d{ISO8601} [myid:] - %-5p [%t:%C{1}@%L] - %m%n";
    private static final String OF_ENSEMBLE = "(server|group|weight)\\..*|dynamicConfigFile|peerType|observerMasterPort|oraclePath";

    private final Path folder;
    private final List<Socket> reserved = new ArrayList<>();
    private final boolean isBefore35 = Scratch.class.getResource("/org/apache/zookeeper/server/admin/AdminServer.class") == null;
    boolean isStandalone;

    Scratch(Path folder) {
        this.folder = folder;
    }

    /** The lines of a file that zkprov has added to the jar. */
    static Properties given(String name) throws IOException {
        Properties lines = new Properties();
        try (InputStream input = Scratch.class.getResourceAsStream(name)) {
            lines.load(input);
        }
        return lines;
    }

    /** Copies such a file into the folder. Returns its path, or null if the jar has no such file. */
    private String copy(String name) throws IOException {
        try (InputStream input = Scratch.class.getResourceAsStream(name)) {
            if (input == null) {
                return null;
            }
            Files.copy(input, folder.resolve(name));
            return folder.resolve(name).toString();
        }
    }

    String write(String name, Properties lines) throws IOException {
        try (OutputStream output = Files.newOutputStream(folder.resolve(name))) {
            lines.store(output, null);
        }
        return folder.resolve(name).toString();
    }

    private String write(String name, String... lines) throws IOException {
        return Files.write(folder.resolve(name), String.join("\n", lines).getBytes(StandardCharsets.UTF_8)).toString();
    }

    /** Each library for logs prints its warnings, and does not read the server's own configuration. */
    void redirectLogs() throws IOException {
        System.setProperty("logback.configurationFile", write(
            "logback.xml",
            "<configuration><appender name='out' class='ch.qos.logback.core.ConsoleAppender'>",
            "<encoder><pattern>" + PATTERN + "</pattern></encoder></appender>",
            "<root level='WARN'><appender-ref ref='out'/></root></configuration>"));
        System.setProperty("log4j.configuration", "file:" + write(
            "log4j.properties",
            "log4j.rootLogger=WARN, out",
            "log4j.appender.out=org.apache.log4j.ConsoleAppender",
            "log4j.appender.out.layout=org.apache.log4j.PatternLayout",
            "log4j.appender.out.layout.ConversionPattern=" + PATTERN));
        String log4j2 = write(
            "log4j2.xml",
            "<Configuration><Appenders><Console name='out'><PatternLayout pattern='" + PATTERN + "'/></Console></Appenders>",
            "<Loggers><Root level='WARN'><AppenderRef ref='out'/></Root></Loggers></Configuration>");
        System.setProperty("log4j.configurationFile", log4j2);
        System.setProperty("log4j2.configurationFile", log4j2);
        System.setProperty("org.slf4j.simpleLogger.logFile", "System.out");
        System.setProperty("java.util.logging.config.file", "/dev/null");
    }

    /** The real settings, with the planned files. They are a copy, because ZooKeeper writes beside a file that it parses. */
    String writeRealConfig(Properties settings) throws IOException {
        Properties real = new Properties();
        real.putAll(settings);
        String dynamicFile = copy("zoo.cfg.dynamic");
        if (dynamicFile != null) {
            real.setProperty("dynamicConfigFile", dynamicFile);
        }
        if (copy("myid") != null) {
            real.setProperty("dataDir", folder.toString());
        }
        String jaas = copy("jaas.conf");
        if (jaas != null) {
            System.setProperty(Logins.FILE, jaas);
        }
        copy("zoo.cfg.dynamic.next");
        return write("zoo.cfg", real);
    }

    /** The settings without the other servers, the real folders and the real ports. `config`: the parsed real settings. */
    Properties settingsAlone(Properties settings, Object config) throws Exception {
        Properties alone = new Properties();
        for (String key : settings.stringPropertyNames()) {
            // ZooKeeper trims keys, so one with blanks could override those that are set here
            if (!key.trim().matches(OF_ENSEMBLE)) {
                alone.setProperty(key.trim(), settings.getProperty(key).trim());
            }
        }
        Path data = folder.resolve("data");
        Files.createDirectories(data.resolve("version-2"));
        write("data/myid", "1");
        write("data/initialize");
        alone.setProperty("dataDir", data.toString());
        alone.setProperty("dataLogDir", data.toString());

        listenAtLoopback(alone, "clientPortAddress", "clientPort");
        listenAtLoopback(alone, "admin.serverAddress", "admin.serverPort");
        if (!isBefore35 && StartTrial.call(config, "getSecureClientPortAddress") != null) {
            listenAtLoopback(alone, "secureClientPortAddress", "secureClientPort");
        }
        confineMetrics(alone);
        addMembers(alone, config);
        return alone;
    }

    private void confineMetrics(Properties alone) throws IOException {
        // a provider of another vendor may open any port, or send its numbers away
        if (!alone.getProperty("metricsProvider.className", "").startsWith("org.apache.zookeeper.")) {
            alone.keySet().removeIf(key -> key.toString().startsWith("metricsProvider."));
            return;
        }
        // zkprov/model/config/starting.py judges the real ports
        listenAtLoopback(alone, "metricsProvider.httpHost", "metricsProvider.httpPort");
        if (!alone.getProperty("metricsProvider.httpsPort", "-1").equals("-1")) {
            listenAtLoopback(alone, "metricsProvider.httpHost", "metricsProvider.httpsPort");
        }
    }

    private void addMembers(Properties alone, Object config) throws Exception {
        isStandalone = isBefore35
            ? ((Map<?, ?>) StartTrial.call(config, "getServers")).isEmpty()
            : !(Boolean) StartTrial.call(config, "isDistributed");
        if (isStandalone) {
            return;
        }
        alone.setProperty("quorumListenOnAllIPs", "false");
        alone.setProperty("standaloneEnabled", "false");
        // the only server leads, and must open the session that shows that it works
        alone.setProperty("leaderServes", "yes");
        alone.setProperty("server.1", serverLine());
        if (isBefore35) {
            // there, one server is no ensemble; a second one that never runs has no weight
            alone.setProperty("server.2", serverLine());
            alone.setProperty("group.1", "1:2");
            alone.setProperty("weight.2", "0");
        }
    }

    private String serverLine() throws IOException {
        return LOOPBACK + ":" + freePort() + ":" + freePort();
    }

    private void listenAtLoopback(Properties alone, String addressKey, String portKey) throws IOException {
        alone.setProperty(addressKey, LOOPBACK);
        alone.setProperty(portKey, Integer.toString(freePort()));
    }

    /** The socket stays bound, so that the kernel gives its port to no other program. ZooKeeper can still listen there. */
    private int freePort() throws IOException {
        Socket socket = new Socket();
        socket.setReuseAddress(true);
        socket.bind(new InetSocketAddress(LOOPBACK, 0));
        reserved.add(socket);
        return socket.getLocalPort();
    }
}
