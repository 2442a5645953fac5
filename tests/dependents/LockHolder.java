import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.KeeperException;

/**
 * An application that waits for a lock, and then writes for as long as it has that lock.
 * Arguments: the connect string, and the session timeout in ms. It prints a line for each event.
 */
public class LockHolder extends InterProcessMutex {
    private static final String WORK = "/application/work";
    private static volatile boolean isStopping;

    LockHolder(CuratorFramework client) {
        super(client, "/application/lock");
    }

    public static void main(String[] arguments) throws Exception {
        int sessionMs = Integer.parseInt(arguments[1]);
        CuratorFramework client =
            CuratorFrameworkFactory.newClient(arguments[0], sessionMs, sessionMs, new RetryForever(200));
        client.getConnectionStateListenable().addListener((ignored, state) -> {
            if (state == ConnectionState.LOST) {
                report("session expired");
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isStopping = true;
            client.close();
        }));
        client.start();
        client.create().orSetData().creatingParentsIfNeeded().forPath(WORK);
        report("started");

        LockHolder lock = new LockHolder(client);
        lock.acquire();
        report("took the lock");
        try {
            while (true) {
                client.transaction().forOperations(
                    client.transactionOp().check().forPath(lock.getLockPath()),
                    client.transactionOp().setData().forPath(WORK));
                report("wrote");
                Thread.sleep(200);
            }
        } catch (KeeperException.NoNodeException gone) {
            report("lost the lock");
            Thread.currentThread().join();
        }
    }

    private static void report(String event) {
        if (!isStopping) {
            System.out.println("event: " + event);
        }
    }
}
