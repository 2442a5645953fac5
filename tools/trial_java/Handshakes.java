package zkprov;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertPathValidatorException.BasicReason;
import java.security.cert.CertificateException;
import java.security.cert.PKIXReason;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.FutureTask;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509KeyManager;
import javax.net.ssl.X509TrustManager;

/** ZooKeeper opens its stores only for the first connection with TLS. So the trial makes such connections. */
final class Handshakes {
    private static final String OTHER_AUTHORITY =
        "it trusts another CA with the same name. Before 3.9.6, only the last CA of a name in a PEM file counts";
    private static final Map<String, String> STORE_OF_ERROR = new HashMap<>();

    static {
        STORE_OF_ERROR.put("KeyManagerException", "keyStore");
        STORE_OF_ERROR.put("TrustManagerException", "trustStore");
    }

    private Handshakes() {}

    static void check(Properties alone) throws Exception {
        if (isOn(alone, "sslQuorum") || (isOn(alone, "portUnification") && hasKeys("ssl.quorum"))) {
            // the trial has another name than the server; the gate `certificates` compares the names
            System.setProperty("zookeeper.ssl.quorum.hostnameVerification", "false");
            checkBetweenServers(loadStores("QuorumX509Util", "ssl.quorum"));
        }
        boolean isUnified = Boolean.getBoolean("zookeeper.client.portUnification") && hasKeys("ssl");
        String port = alone.getProperty(isUnified ? "clientPort" : "secureClientPort");
        if (port != null) {
            loadStores("ClientX509Util", "ssl");
            Visitor visitor = new Visitor();
            visitor.visit(Integer.parseInt(port));
            if (visitor.chain == null) {
                throw new Failure(""); // only its log has the cause
            }
        }
    }

    private static boolean isOn(Properties alone, String key) {
        return Boolean.parseBoolean(alone.getProperty(key));
    }

    private static boolean hasKeys(String prefix) {
        return System.getProperty("zookeeper." + prefix + ".keyStore.location") != null;
    }

    private static Object loadStores(String utility, String prefix) throws Exception {
        Object stores = Class.forName("org.apache.zookeeper.common." + utility).getConstructor().newInstance();
        try {
            StartTrial.call(stores, "getDefaultSSLContext");
        } catch (Exception error) {
            throw new Failure(subjectOf(error, prefix) + ": " + Failure.wordsOf(error));
        }
        return stores;
    }

    /** With a wrong password, Java may report only that it cannot parse the store. */
    private static String subjectOf(Throwable error, String prefix) {
        for (Throwable each = error; each != null; each = each.getCause()) {
            String store = STORE_OF_ERROR.get(each.getClass().getSimpleName());
            if (store != null) {
                return "a store is unusable, or " + prefix + "." + store + ".password does not open it";
            }
        }
        return prefix;
    }

    /** The server must show a certificate. If it trusts the name of its own CA, it must also accept itself as a peer. */
    private static void checkBetweenServers(Object stores) throws Exception {
        Visitor visitor = new Visitor();
        try (ServerSocket listener = listen()) {
            FutureTask<Void> server = accept(listener, stores);
            visitor.visit(listener.getLocalPort());
            if (visitor.chain == null) {
                server.get();
            }
        } catch (Exception error) {
            throw new Failure("ssl.quorum: it shows no certificate: " + Failure.wordsOf(error));
        }
        if (!visitor.isOwnAuthorityTrusted()) {
            return;
        }

        try (ServerSocket listener = listen(); SSLSocket socket = (SSLSocket) StartTrial.call(stores, "createSSLSocket")) {
            FutureTask<Void> server = accept(listener, stores);
            socket.connect(listener.getLocalSocketAddress());
            try {
                socket.startHandshake();
            } catch (IOException error) {
                if (!isOfCertificate(error)) {
                    server.get(); // the end that rejects the other one knows why
                }
                throw error;
            }
            server.get();
        } catch (Exception error) {
            String why = isOfPath(error) ? OTHER_AUTHORITY : Failure.wordsOf(error);
            throw new Failure("ssl.quorum: it rejects its own certificate: " + why);
        }
    }

    private static boolean isOfCertificate(Throwable error) {
        return error != null && (error instanceof CertificateException || isOfCertificate(error.getCause()));
    }

    /** Whether no trusted CA has signed the certificate. */
    private static boolean isOfPath(Throwable error) {
        if (error instanceof CertPathValidatorException) {
            CertPathValidatorException.Reason reason = ((CertPathValidatorException) error).getReason();
            return reason == PKIXReason.NO_TRUST_ANCHOR || reason == BasicReason.INVALID_SIGNATURE;
        }
        return error != null && (error instanceof CertPathBuilderException || isOfPath(error.getCause()));
    }

    private static ServerSocket listen() throws IOException {
        return new ServerSocket(0, 1, InetAddress.getByName(Scratch.LOOPBACK));
    }

    /** Makes one handshake as ZooKeeper's quorum and election ports do. */
    private static FutureTask<Void> accept(ServerSocket listener, Object stores) {
        FutureTask<Void> server = new FutureTask<>(() -> {
            Socket plain = listener.accept();
            try {
                ((SSLSocket) StartTrial.call(stores, "createSSLSocket", plain, null)).startHandshake();
                return null;
            } catch (Exception error) {
                plain.close();
                throw error;
            }
        });
        StartTrial.inBackground(server);
        return server;
    }

    /** A client without a certificate, which notes what a server shows and which CAs it trusts. */
    private static final class Visitor implements X509TrustManager, X509KeyManager {
        X509Certificate[] chain;
        private Principal[] trusted = {};

        void visit(int port) throws Exception {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(new KeyManager[] {this}, new TrustManager[] {this}, null);
            try (SSLSocket socket = (SSLSocket) context.getSocketFactory().createSocket(Scratch.LOOPBACK, port)) {
                socket.setEnabledCipherSuites(socket.getSupportedCipherSuites());
                socket.startHandshake();
            } catch (IOException rejected) {
                // by then, a sound server has shown its certificate
            }
        }

        boolean isOwnAuthorityTrusted() {
            return Arrays.stream(chain).anyMatch(own -> Arrays.asList(trusted).contains(own.getIssuerX500Principal()));
        }

        public void checkServerTrusted(X509Certificate[] shown, String type) {
            chain = shown;
        }

        public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
            trusted = issuers == null ? trusted : issuers;
            return null;
        }

        public void checkClientTrusted(X509Certificate[] shown, String type) {}
        public X509Certificate[] getAcceptedIssuers() { return new X509Certificate[0]; }
        public String[] getClientAliases(String type, Principal[] issuers) { return null; }
        public String[] getServerAliases(String type, Principal[] issuers) { return null; }
        public String chooseServerAlias(String type, Principal[] issuers, Socket socket) { return null; }
        public X509Certificate[] getCertificateChain(String alias) { return null; }
        public PrivateKey getPrivateKey(String alias) { return null; }
    }
}
