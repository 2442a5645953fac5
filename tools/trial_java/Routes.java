package zkprov;

import java.io.IOException;
import java.lang.reflect.Field;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.Socket;
import java.net.URI;
import java.nio.channels.DatagramChannel;
import java.nio.channels.UnsupportedAddressTypeException;
import java.util.HashMap;
import java.util.Map;

/** Whether this Java has a way to the other members. Its flags may give it a proxy, other names, or only IPv4. No member gets a packet. */
final class Routes {
    private static final int PROXY_MS = 10_000;

    private Routes() {}

    /** One member is enough, because another may be gone for good. The gate `links` tests each of them. */
    static void check(Object config) throws Exception {
        Map<?, ?> others = new HashMap<>((Map<?, ?>) StartTrial.call(config, "getServers"));
        others.remove(StartTrial.call(config, "getServerId"));

        Failure failure = null;
        for (Object server : others.values()) {
            String host = "";
            try {
                host = hostOf(server);
                checkRoute(host);
                return;
            } catch (NoSuchFieldException earlyRelease) {
                return;
            } catch (UnsupportedAddressTypeException error) {
                failure = new Failure("this Java has no IPv6, and cannot reach " + host + " or another member");
            } catch (IOException | RuntimeException error) {
                failure = new Failure("this Java cannot reach " + host + " or another member: " + Failure.wordsOf(error));
            }
        }
        if (failure != null) {
            throw failure;
        }
    }

    private static String hostOf(Object server) throws Exception {
        Field name = server.getClass().getDeclaredField("hostname");
        name.setAccessible(true);
        return (String) name.get(server);
    }

    private static void checkRoute(String host) throws Exception {
        InetAddress address = InetAddress.getByName(host);
        URI target = new URI("socket", null, address.getHostAddress(), 1, null, null, null);
        Proxy proxy = ProxySelector.getDefault().select(target).get(0);
        if (proxy.type() != Proxy.Type.SOCKS) {
            try (DatagramChannel channel = DatagramChannel.open()) {
                // this only asks the kernel for a route
                channel.connect(new InetSocketAddress(address, 1));
            }
            return;
        }
        InetSocketAddress named = (InetSocketAddress) proxy.address();
        try (Socket socket = new Socket(Proxy.NO_PROXY)) {
            socket.connect(new InetSocketAddress(named.getHostString(), named.getPort()), PROXY_MS);
        } catch (IOException error) {
            throw new Failure("its SOCKS proxy " + named.getHostString() + ":" + named.getPort() + " fails: " + error.getMessage());
        }
    }
}
