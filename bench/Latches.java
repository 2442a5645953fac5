import java.util.ArrayList;
import java.util.List;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;

/**
 * Curator clients, each of which holds a latch of its own and creates a znode every second. They end with the input.
 * Arguments: the connect string, the parent znode, the number of clients, and whether they follow the members.
 * Each line of output is the number of a client and an event, as `_applications.py` reads them.
 */
public class Latches {
    public static void main(String[] arguments) throws Exception {
        List<CuratorFramework> clients = new ArrayList<>();
        for (int number = 0; number < Integer.parseInt(arguments[2]); number++) {
            CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(arguments[0])
                .ensembleTracker(Boolean.parseBoolean(arguments[3]))
                .sessionTimeoutMs(30_000)
                .retryPolicy(new RetryForever(200))
                .build();
            clients.add(client);
            start(client, arguments[1], number);
        }
        System.in.readAllBytes();
        System.out.close();
        clients.forEach(CuratorFramework::close);
        System.exit(0);
    }

    private static void start(CuratorFramework client, String parent, int number) throws Exception {
        client.getConnectionStateListenable().addListener((same, state) -> {
            if (state == ConnectionState.SUSPENDED) {
                System.out.println(number + " disconnected");
            } else if (state == ConnectionState.LOST) {
                System.out.println(number + " expired");
            }
        });
        client.start();

        LeaderLatch latch = new LeaderLatch(client, parent + "/latch-" + number);
        latch.addListener(new LeaderLatchListener() {
            public void isLeader() {}

            public void notLeader() {
                System.out.println(number + " deposed");
            }
        });
        latch.start();
        new Thread(() -> write(client, latch, parent, number)).start();
    }

    private static void write(CuratorFramework client, LeaderLatch latch, String parent, int number) {
        while (true) {
            try {
                Thread.sleep(1000);
                latch.await();
                String znode = client.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath(parent + "/write-");
                System.out.println(number + " wrote " + znode);
            } catch (Exception unacknowledged) {
                // only acknowledged writes count
            }
        }
    }
}
