import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.MiniDFSCluster;
import org.apache.hadoop.hdfs.MiniDFSNNTopology;
import org.apache.kerby.kerberos.kerb.server.SimpleKdcServer;

/** Runs HDFS for hdfs.sh. The arguments are its folder, its first port, and plain, secure or replicated. */
public class WeirHdfs {
  public static void main(String[] args) throws Exception {
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    Path dir = Path.of(args[0]);
    int port = Integer.parseInt(args[1]);
    boolean secure = args[2].equals("secure");
    Configuration site = new Configuration(false);
    int datanodes = args[2].equals("replicated") ? 3 : 1;
    site.setInt("dfs.replication", datanodes);
    site.set("dfs.namenode.redundancy.considerLoad", "false");
    site.set("dfs.blocksize", "4m");
    site.set("dfs.heartbeat.interval", "1");
    MiniDFSNNTopology topology = MiniDFSNNTopology.simpleSingleNN(port, 0);
    if (secure) {
      startKdc(dir, port + 2, site);
      topology = twoNameNodes(port, site);
    }
    try (OutputStream out = Files.newOutputStream(dir.resolve("hdfs-site.xml"))) {
      site.writeXml(out);
    }
    Configuration conf = new HdfsConfiguration();
    site.forEach(entry -> conf.set(entry.getKey(), entry.getValue()));
    Path data = dir.resolve("data/dfs");
    MiniDFSCluster cluster = new MiniDFSCluster.Builder(conf, data.toFile())
        .nnTopology(topology).numDataNodes(datanodes).storagesPerDatanode(1).format(!Files.exists(data)).build();
    int active = 0;
    if (secure) {
      cluster.transitionToActive(active);
    }
    Files.createFile(dir.resolve("ready"));
    for (Path request = dir.resolve("failover"); ; Thread.sleep(100)) {
      if (Files.exists(request)) {
        cluster.transitionToStandby(active);
        active = 1 - active;
        cluster.transitionToActive(active);
        Files.delete(request);
      }
      if (Files.exists(dir.resolve("lose"))) {
        cluster.stopDataNode(0);
        Files.delete(dir.resolve("lose"));
      }
    }
  }

  static MiniDFSNNTopology twoNameNodes(int port, Configuration site) {
    MiniDFSNNTopology.NSConf service = new MiniDFSNNTopology.NSConf("weir");
    site.set("fs.defaultFS", "hdfs://weir");
    site.set("dfs.nameservices", "weir");
    site.set("dfs.ha.namenodes.weir", "nn0,nn1");
    for (int i = 0; i < 2; i++) {
      service.addNN(new MiniDFSNNTopology.NNConf("nn" + i).setIpcPort(port + i));
      site.set("dfs.namenode.rpc-address.weir.nn" + i, "localhost:" + (port + i));
    }
    return new MiniDFSNNTopology().addNameservice(service);
  }

  static void startKdc(Path dir, int port, Configuration site) throws Exception {
    SimpleKdcServer kdc = new SimpleKdcServer();
    kdc.setWorkDir(dir.toFile());
    kdc.setKdcHost("127.0.0.1");
    kdc.setKdcRealm("WEIR.TEST");
    kdc.setAllowUdp(false);
    kdc.setKdcTcpPort(port);
    kdc.init();
    kdc.start();
    Path keytab = dir.resolve("all.keytab");
    Files.deleteIfExists(keytab);
    kdc.createAndExportPrincipals(keytab.toFile(), "hdfs/localhost", "HTTP/localhost", "hdfs", "guest");
    for (String daemon : new String[] {"namenode", "datanode"}) {
      site.set("dfs." + daemon + ".kerberos.principal", "hdfs/localhost@WEIR.TEST");
      site.set("dfs." + daemon + ".keytab.file", keytab.toString());
    }
    site.set("dfs.web.authentication.kerberos.principal", "HTTP/localhost@WEIR.TEST");
    site.set("hadoop.security.authentication", "kerberos");
    site.set("dfs.block.access.token.enable", "true");
    site.set("dfs.data.transfer.protection", "privacy");
    site.set("ignore.secure.ports.for.testing", "true");
  }
}
