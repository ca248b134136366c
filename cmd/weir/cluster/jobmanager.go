package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench/remote"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/traces"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/web"
	"github.com/weirstream/weir/web/sso"
)

// managerOptions is what the command line of weir jobmanager says.
type managerOptions struct {
	dir, listen, broker, lake, checkpoints, logFile, secrets string
	taskManagers, advertise, health                          string
	keepJobs                                                 int
	metricsKeys                                              bool
	keepDropped                                              cli.Span
	keepRuns                                                 daemon.RunRetention
	lease                                                    time.Duration
	stayPut                                                  bool
	join, settings, signers                                  []string
	keys                                                     cluster.KeyFiles
	oidc                                                     sso.Config
	settingsVersion                                          uint
}

func jobManagerCommand() *cobra.Command {
	var o managerOptions
	cmd := &cobra.Command{
		Use: "jobmanager", Short: "Run a job manager of a multi-process cluster", Args: cobra.NoArgs,
		Long: `Runs a job manager, which schedules jobs on the task managers that join it and runs none itself. One
job manager is enough. Three tolerate the loss of one, and five tolerate the loss of two.

One job manager is the leader. If it fails, another takes over within seconds and the jobs keep
running. Every command works against any job manager.

All nodes must be able to reach the same --checkpoints and --lake. Anyone who can reach a cluster
can run code on it, so it listens beyond the loopback interface only with the certificates and the
secret that weir ca creates.`,
		Example: `  weir jobmanager --dir jm1 --checkpoints s3://bucket/cluster --lake s3://bucket/lake
  weir jobmanager --config jm2.yaml --join jm1:6123`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runJobManager(cmd.Context(), o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "./weir-data", "folder for the log, the Raft log and packs; no other process may use it")
	f.StringVar(&o.listen, "listen", "127.0.0.1:8081", "address of the REST API and the web console")
	f.StringVar(&o.taskManagers, "task-managers", "127.0.0.1:6123", "address at which task managers and other job managers join")
	f.StringVar(&o.advertise, "advertise", "", "HOST or HOST:PORT by which other nodes reach this one (default: the address of --task-managers, or the host name)")
	f.StringSliceVar(&o.join, "join", nil, "addresses of job managers of the cluster to join; if there is no cluster yet, the first of them creates it")
	f.StringVar(&o.broker, "kafka", "", "bootstrap servers of the default Kafka connection")
	f.StringVar(&o.lake, "lake", "", "folder or URL of the tables (default DIR/lake)")
	f.StringVar(&o.checkpoints, "checkpoints", "", "folder or URL of the checkpoints (default DIR/checkpoints)")
	f.StringVar(&o.logFile, "log", "", "log file, or - for standard error (default: DIR/weir.log, and also standard error unless that is a terminal)")
	f.IntVar(&o.keepJobs, "keep-jobs", 50, "number of ended jobs to keep in the job list; a negative number keeps all")
	o.keepRuns.AddFlags(f)
	f.Var(&o.keepDropped, "keep-dropped", "how long the files of dropped tables stay in the lake's _trash folder (default 30d)")
	f.DurationVar(&o.lease, "lease", 8*time.Second, "heartbeat timeout after which the jobs of a silent task manager restart elsewhere; at least 2s")
	f.BoolVar(&o.stayPut, "stay-put", false, "do not move running jobs to balance the task managers")
	f.StringArrayVar(&o.settings, "set", nil, "cluster setting as KEY=VALUE, such as a property of a named connection; may be repeated")
	f.UintVar(&o.settingsVersion, "settings-version", 0, "raise this number to change --kafka, --set, --lease or --signers one job manager at a time; otherwise one that differs cannot join")
	f.StringSliceVar(&o.signers, "signers", nil, "public keys from weir key new; only packs signed by one of them may run (default: any pack may run)")
	addHealth(f, &o.health)
	cli.AddSecrets(f, &o.secrets)
	daemon.AddKeys(f, &o.keys)
	daemon.AddMetricsKeys(f, &o.metricsKeys)
	addOIDC(f, &o.oidc)
	cli.ByFile(cmd)
	cmd.AddCommand(recoverCommand())
	return cmd
}

func recoverCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover a cluster that has permanently lost its majority of job managers", Args: cobra.NoArgs,
		Long: `Makes the stopped job manager in --dir the only member of its cluster. Start it afterwards, and then
start the others with an empty --dir and --join.

Never do this while the lost job managers may come back, because two clusters would then run the
same jobs.`,
		Example: `  weir jobmanager recover --dir jm1`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := os.Stat(filepath.Join(dir, "raft")); err != nil {
				return fmt.Errorf("--dir %s has no job manager's data: %w", dir, err)
			}
			unlock, err := daemon.LockDir("dir", dir)
			if err != nil {
				return err
			}
			if err := errors.Join(node.RecoverJobManager(dir), unlock()); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "the job manager in %s is now the only member of its cluster: start it\n", dir)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "./weir-data", "data folder of the stopped job manager")
	return cmd
}

// manager is a running weir jobmanager.
type manager struct {
	opts     managerOptions
	settings map[string]string
	log      *daemon.Logs
	out      *daemon.Status
	health   *health.Status
}

func runJobManager(ctx context.Context, o managerOptions, out, stderr io.Writer) (err error) {
	if o.keepJobs == 0 {
		return daemon.ErrKeepNone
	}
	if o.lease < 2*time.Second {
		return fmt.Errorf("--lease %v is shorter than the election of a job manager may take: want at least 2s", o.lease)
	}
	keys, err := cluster.LoadKeys(o.keys)
	if err != nil {
		return err
	}
	if err := cluster.CheckListen("listen", o.listen, keys); err != nil {
		return err
	}
	readiness := new(health.Status)
	stopProbes, err := serveProbes(o.health, readiness) // first, because joining can take a minute
	if err != nil {
		return err
	}
	defer stopProbes()
	var logCopy io.Writer
	if o.logFile == "" && !cli.IsTerminal(stderr) { // a terminal shows the changes of jobs instead
		logCopy = stderr
	}
	secrets := secret.New(o.secrets)
	log, lines, leave, err := daemon.OpenFolder("dir", o.dir, o.logFile, logCopy, secrets)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, leave()) }()
	m := &manager{opts: o, settings: map[string]string{}, log: lines, out: daemon.NewStatus(out), health: readiness}
	interrupted := make(chan os.Signal, 2)
	signal.Notify(interrupted, os.Interrupt)
	defer daemon.StopAfterEcho(interrupted)

	jm, err := m.start(ctx, keys, log, secrets)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, jm.Close()) }()
	stopTraces, err := traces.Start(log, jm.Jobs)
	if err != nil {
		return err
	}
	defer stopTraces()
	stop, at, err := daemon.ServeAPI(o.listen, keys, web.Front(web.Options{JobManager: jm, Keys: keys, MetricsKeys: o.metricsKeys}, readiness.State))
	if err != nil {
		return err
	}
	defer stop()
	readiness.Follow(jm.Readiness)
	m.out.Linef("web console and REST %s   data %s", at, o.dir)
	m.out.Linef("task managers join at %s", jm.Address())
	return m.watch(ctx, jm, interrupted)
}

func (m *manager) start(ctx context.Context, keys *cluster.Keys, log *slog.Logger, secrets *secret.Store) (*node.JobManager, error) {
	o := m.opts
	if o.broker != "" {
		m.settings["connections.kafka.default.bootstrap.servers"] = o.broker
	}
	if err := cli.ParsePairs("--set", o.settings, m.settings); err != nil {
		return nil, err
	}
	provider, err := openIDProvider(o.oidc, keys)
	if err != nil {
		return nil, err
	}
	apart, err := process.PluginCommand()
	if err != nil {
		return nil, err
	}
	build, err := selfSum()
	if err != nil {
		return nil, err
	}
	budget := int64(64 << 20) // nothing keyed runs here
	memtune.TuneMemory(budget)
	var jm *node.JobManager
	jm, err = node.StartJobManager(ctx, node.JobManagerOptions{
		Options: node.Options{TaskManagers: o.taskManagers, Lease: o.lease, StayPut: o.stayPut, Build: build, Version: process.Version(), CheckpointInterval: 10 * time.Second, Apart: apart, Dir: o.dir, Lake: o.lake,
			Checkpoints: o.checkpoints, Jobs: map[string]node.Build{remote.Pack: remote.Build}, Slots: -1, KeepJobs: o.keepJobs, KeepDropped: time.Duration(o.keepDropped),
			KeepRuns: time.Duration(o.keepRuns.Age), KeepRunBytes: int64(o.keepRuns.Bytes), Signers: o.signers, StateBudget: budget, Settings: m.settings, Log: log, JobLogs: m.log.Jobs, Secrets: secrets},
		Advertise: o.advertise, Join: o.join, Keys: keys, SettingsVersion: o.settingsVersion,
		API: func(c *node.Cluster) http.Handler {
			return web.New(c, web.Options{JobManager: jm, Keys: keys, SSO: provider, Uploads: filepath.Join(o.dir, "packs"), Audit: m.log.Audit, Version: process.Version(), MetricsKeys: o.metricsKeys, Isolated: process.Isolated})
		},
	})
	return jm, err
}

// watch shows the status until the process is asked to end.
func (m *manager) watch(ctx context.Context, jm *node.JobManager, interrupted <-chan os.Signal) error {
	tick := time.NewTimer(clock.InStep(clock.Wall(), time.Second))
	defer tick.Stop()
	for started, leader := time.Now(), ""; ; {
		if now := jm.Leader(); now != leader && now != "" {
			leader = now
			if now == jm.Address() {
				m.out.Linef("this job manager leads")
			} else {
				m.out.Linef("the job manager at %s leads", now)
			}
		}
		c := jm.Leads()
		if c != nil {
			m.out.ShowChanges(started, m.out.Jobs(c.Jobs))
		}
		select {
		case <-tick.C:
			tick.Reset(clock.InStep(clock.Wall(), time.Second))
			continue
		case <-jm.Removed():
			m.out.Linef("this job manager was removed from its cluster; it rejoins if it is started again")
			return nil // no failure, or a service manager would do just that
		case err := <-jm.Failed():
			return err
		case <-interrupted:
		case <-ctx.Done():
		}
		m.health.Stop()
		if c == nil || !jm.Alone() {
			m.out.Linef("stopped; the other job managers keep running")
			return nil
		}
		return daemon.Suspend(context.WithoutCancel(ctx), c, m.out, interrupted, "weir jobmanager --dir "+m.opts.dir)
	}
}
