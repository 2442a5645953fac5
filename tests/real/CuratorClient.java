import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;

/**
 * An application with Curator's default settings, and one ephemeral znode.
 * Arguments: the connect string, and the seconds for which to wait for a connection.
 * For each line of input, it writes to that znode, and prints its session and the servers that it knows.
 */
public class CuratorClient {
    public static void main(String[] arguments) throws Exception {
        int patience = Integer.parseInt(arguments[1]);
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new RetryForever(200))) {
            client.start();
            String znode = client.create().withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath("/curator-");
            BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
            while (input.readLine() != null) {
                boolean isConnected = client.blockUntilConnected(patience, TimeUnit.SECONDS);
                long session = isConnected ? client.setData().forPath(znode).getEphemeralOwner() : 0;
                System.out.println(session + " " + client.getZookeeperClient().getCurrentConnectionString());
            }
        }
    }
}
