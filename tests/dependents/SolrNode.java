import java.util.Properties;
import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** One node of SolrCloud. Arguments: its home and its port. SIGTERM stops it in order. */
public class SolrNode {
    public static void main(String[] arguments) throws Exception {
        JettyConfig jetty = JettyConfig.builder().setPort(Integer.parseInt(arguments[1])).stopAtShutdown(true).build();
        new JettySolrRunner(arguments[0], new Properties(), jetty).start();
        Thread.currentThread().join();
    }
}
