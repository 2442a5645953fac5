import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import org.apache.zookeeper.ZooKeeper;

/**
 * Many sessions of ZooKeeper's own client. Arguments: the connect string, their number, and their timeout in ms.
 * For each line of input, it prints how many are connected, and how many have expired.
 * A line that is not empty is first given to all of them as their new connect string.
 */
public class JavaSessions {
    public static void main(String[] arguments) throws Exception {
        List<ZooKeeper> clients = new ArrayList<>();
        for (int number = Integer.parseInt(arguments[1]); number > 0; number--) {
            clients.add(new ZooKeeper(arguments[0], Integer.parseInt(arguments[2]), event -> {}));
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            int connected = 0;
            int expired = 0;
            for (ZooKeeper client : clients) {
                if (!line.isEmpty()) {
                    client.updateServerList(line);
                }
                connected += client.getState().isConnected() ? 1 : 0;
                expired += client.getState().isAlive() ? 0 : 1;
            }
            System.out.println(connected + " " + expired);
        }
    }
}
