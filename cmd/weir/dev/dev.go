package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench/remote"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/dev/report"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/traces"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/examples/retail/load"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/taskmanager/pack"
)

// devOptions is what the command line of weir dev says.
type devOptions struct {
	dir, listen, broker, brokerListen, lake, checkpoints, logFile, secrets string
	brokerAdvertise                                                        string
	brokerAutoCreate                                                       int32
	sqlListen, sparkListen, metastoreListen                                string
	project                                                                bool // the working folder is a project, which is run
	fresh, takeOver, retail, untilDone, onDemand                           bool
	autoscale                                                              *fsm.Autoscale
	slots, parallelism, limit, keepJobs                                    int
	metricsKeys                                                            bool
	keepDropped                                                            cli.Span
	keepRuns                                                               daemon.RunRetention
	interval, timeout, commitTimeout                                       time.Duration
	stateBudget                                                            memtune.ByteSize
	settings, params                                                       []string
	keys                                                                   cluster.KeyFiles
}

// Command is weir dev.
func Command() *cobra.Command {
	var o devOptions
	cmd := &cobra.Command{
		Use: "dev [PROJECT | FLOW.yaml | JOB.sql | PACK | FOLDER]...", Short: "Run a project or some jobs on this machine, with an embedded Kafka broker",
		Long: `Runs a job manager and a task manager in this process, and the embedded Kafka broker in a child
process. All data is kept in one folder. The flows, SQL jobs, packs and Go job folders on the command
line are started as jobs.

In a project, or given its folder, it applies the project's environment dev, and does so again
whenever a file is saved. It then also starts the SQL server, Spark Connect and the metastore. The
servers take the ports 8081, 9092, 5433, 15002 and 9083, or others if those are not free.

It prints changes and errors. weir status and the web console have the current figures.

The first Ctrl-C stops every job with a checkpoint, and a second one exits immediately. The next
start resumes the jobs from their checkpoints. Jobs on the command line resume with their current
code.`,
		Example: `  weir dev
  weir dev orders.yaml --broker-listen 127.0.0.1:9092
  weir dev revenue.sql --until-done
  weir dev ./shop --kafka kafka:9092 --lake s3://bucket/lake`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if o.project, err = enterProject(cmd.Flags(), &o, args); err != nil {
				return err
			}
			if o.project {
				args = nil
			}
			return runDev(cmd.Context(), o, args, cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "./weir-data", "folder for all data: the log, checkpoints, the lake and the broker's topics")
	f.BoolVar(&o.fresh, "fresh", false, "delete the contents of --dir before starting")
	f.BoolVar(&o.takeOver, "take-over", false, "resume the jobs on the command line from --checkpoints, even if another cluster or another --dir ran them")
	f.StringVar(&o.listen, "listen", "127.0.0.1:8081", "address of the REST API and the web console; an empty value disables both")
	f.StringVar(&o.broker, "kafka", "", "bootstrap servers of a Kafka cluster to use instead of the embedded broker")
	f.StringVar(&o.brokerListen, "broker-listen", "127.0.0.1:0", "address of the embedded broker; port 0 picks a free port")
	f.StringVar(&o.brokerAdvertise, "broker-advertise", "", advertiseUsage)
	f.Int32Var(&o.brokerAutoCreate, "broker-auto-create-partitions", 0, autoCreateUsage)
	f.StringVar(&o.sqlListen, "sql-listen", "", "address of the server for PostgreSQL clients (default: in a project 127.0.0.1:5433, and otherwise none)")
	f.StringVar(&o.sparkListen, "spark-listen", "", "address of the Spark Connect server (default: in a project 127.0.0.1:15002, and otherwise none)")
	f.StringVar(&o.metastoreListen, "metastore-listen", "", "address of the Hive Metastore (default: in a project 127.0.0.1:9083, and otherwise none)")
	f.StringVar(&o.lake, "lake", "", "folder or URL of the tables (default DIR/lake)")
	f.StringVar(&o.checkpoints, "checkpoints", "", "folder or URL of the checkpoints (default DIR/checkpoints)")
	f.StringVar(&o.logFile, "log", "", "log file, or - for standard error; it is rotated at 64 MiB and three old files are kept (default: DIR/weir.log)")
	cli.AddSecrets(f, &o.secrets)
	f.BoolVar(&o.retail, "retail", false, "load the records of the retail example into their topics")
	f.IntVar(&o.limit, "retail-limit", 0, "maximum number of purchase lines that --retail loads; 0 loads all")
	f.BoolVar(&o.untilDone, "until-done", false, "once all input is read, drain the jobs, print a report and exit")
	f.IntVar(&o.slots, "slots", 6, "number of task slots; a slot runs one subtask of each operator")
	cli.AddParallelism(f, &o.parallelism, &o.autoscale, 2, "parallelism of the jobs on the command line")
	f.DurationVar(&o.interval, "checkpoint-interval", time.Second, "checkpoint interval of jobs that do not set their own")
	f.DurationVar(&o.timeout, "checkpoint-timeout", 10*time.Minute, "abort a checkpoint that takes longer than this")
	f.DurationVar(&o.commitTimeout, "commit-timeout", 0, "fail a job whose sinks cannot commit and block checkpoints for this long; negative means never (default: 2m for Go jobs, never for flows and SQL jobs)")
	f.IntVar(&o.keepJobs, "keep-jobs", 50, "number of ended jobs to keep in the job list; a negative number keeps all")
	daemon.AddMetricsKeys(f, &o.metricsKeys)
	o.keepRuns.AddFlags(f)
	f.Var(&o.keepDropped, "keep-dropped", "how long the files of dropped tables stay in the lake's _trash folder (default 30d)")
	o.stateBudget = memtune.DefaultStateBudget()
	f.Var(&o.stateBudget, "state-budget", "memory for the keyed state of all jobs, including their worker processes; in a container the default is at most a quarter of its memory")
	f.StringArrayVar(&o.settings, "set", nil, "cluster setting as KEY=VALUE, such as a property of a named connection; may be repeated")
	f.StringArrayVar(&o.params, "param", nil, "parameter of the jobs on the command line, as KEY=VALUE; may be repeated")
	daemon.AddKeys(f, &o.keys)
	cli.AddFlinkConfig(f)
	cli.ByVariable(cmd, "secret-file")
	return cmd
}

// dev is a running weir dev.
type dev struct {
	opts    devOptions
	started time.Time
	out     *daemon.Status
	cluster *node.Cluster
	log     *daemon.Logs
	brokers string
	rest    string         // the URL of the REST API, if there is one
	running config.Running // for the commands in a project
	lines   chan string    // that other goroutines want to be shown

	workspace *project.Workspace // nil outside a project
	settings  map[string]string
	refreshes []sqljob.Refresh        // of the views with a schedule
	aside     map[dataflow.JobID]bool // jobs that are not this run's: they rest, or were over before
	feed      *load.Feed              // nil without --retail
	loaded    <-chan error            // its result; nil when there is none to wait for
}

func (d *dev) data() report.Data {
	return report.Data{Dir: d.opts.dir, Lake: d.opts.lake, Settings: d.settings, Secrets: d.opts.secrets}
}

func runDev(ctx context.Context, o devOptions, jobs []string, out io.Writer) (err error) {
	if o.keepJobs == 0 {
		return daemon.ErrKeepNone
	}
	if err := memtune.CheckStateBudget(o.stateBudget); err != nil {
		return err
	}
	keys, err := cluster.LoadKeys(o.keys)
	if err == nil && o.listen != "" {
		err = cluster.CheckListen("listen", o.listen, keys)
	}
	if err != nil {
		return err
	}
	memtune.TuneMemory(int64(o.stateBudget))
	d := &dev{opts: o, started: time.Now(), out: daemon.NewStatus(out), lines: make(chan string)}
	if o.fresh {
		if err := emptyDir(o.dir); err != nil {
			return err
		}
	}
	secrets := secret.New(o.secrets)
	log, lines, leave, err := daemon.OpenFolder("dir", o.dir, o.logFile, nil, secrets)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, leave()) }()
	d.log = lines
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	interrupted := make(chan os.Signal, 2)
	signal.Notify(interrupted, os.Interrupt)
	defer daemon.StopAfterEcho(interrupted)

	stopBroker, err := d.startBroker(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopBroker()) }()
	if jobs, err = d.takeRefreshes(ctx, jobs); err != nil {
		return err
	}
	packs, err := d.packs(ctx, jobs)
	if err != nil {
		return err
	}
	if out == io.Writer(os.Stdout) { // this process is weir dev alone
		restore, err := capturePrints(lines.Jobs)
		if err != nil {
			return err
		}
		defer restore()
	}
	held := func(p dataflow.Pipeline) bool { // else it would begin as it was before
		return slices.ContainsFunc(packs, func(j packed) bool { return j.Name == string(p) })
	}
	if err := d.startCluster(ctx, keys, log, secrets, jobs, held); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.cluster.Close()) }()
	stopTraces, err := traces.Start(log, func() *jobmanager.Manager { return d.cluster.Jobs })
	if err != nil {
		return err
	}
	defer stopTraces()
	stopREST, err := d.serve(keys)
	if err != nil {
		return err
	}
	defer stopREST()
	defer d.startServers(ctx)()
	if o.untilDone && len(jobs) == 0 && len(d.cluster.Jobs.Jobs()) == 0 {
		if d.refreshes != nil {
			return d.refresh(ctx)
		}
		return fmt.Errorf("--until-done waits for jobs, and none is given or in %s: %s", o.dir, source.NameAJob)
	}
	if o.retail {
		if err := d.startFeed(ctx); err != nil {
			return err
		}
	}
	if err := d.submit(ctx, packs); err != nil {
		return err
	}
	if !o.untilDone {
		if err := d.schedule(ctx); err != nil {
			return err
		}
	}
	stopApplying := func() {}
	if o.project {
		if stopApplying, err = d.startProject(ctx); err != nil {
			return err
		}
		defer stopApplying()
	}
	return d.watch(ctx, interrupted, stopApplying)
}

func (d *dev) startCluster(ctx context.Context, keys *cluster.Keys, log *slog.Logger, secrets *secret.Store, jobs []string, held func(dataflow.Pipeline) bool) (err error) {
	d.settings = map[string]string{}
	if d.brokers != "" {
		d.settings["connections.kafka.default.bootstrap.servers"] = d.brokers
	}
	if err := cli.ParsePairs("--set", d.opts.settings, d.settings); err != nil {
		return err
	}
	if d.opts.broker == "" && d.brokers != "" {
		if err := d.lendBroker(ctx, jobs); err != nil {
			return err
		}
	}
	apart, err := process.PluginCommand()
	if err != nil {
		return err
	}
	d.cluster, err = node.Start(ctx, node.Options{
		CheckpointInterval: d.opts.interval, Held: held, UnpackAirflow: sdk.Unpack, Jobs: map[string]node.Build{remote.Pack: remote.Build},
		Apart: apart, Dir: d.opts.dir, Lake: d.opts.lake, Checkpoints: d.opts.checkpoints, Slots: d.opts.slots, KeepJobs: d.opts.keepJobs, KeepDropped: time.Duration(d.opts.keepDropped),
		KeepRuns: time.Duration(d.opts.keepRuns.Age), KeepRunBytes: int64(d.opts.keepRuns.Bytes), Secret: keys.Secret(), ClusterSecrets: keys.Secrets,
		StateBudget: int64(d.opts.stateBudget), Settings: d.settings, Secrets: secrets, Log: log, JobLogs: d.log.Jobs,
	})
	return err
}

// A packed is a job given, in its pack.
type packed struct {
	*pack.Manifest
	given, path string
}

// packs returns the packs of jobs, building those that are none yet.
func (d *dev) packs(ctx context.Context, jobs []string) ([]packed, error) {
	var all []packed
	for n, job := range jobs {
		path, err := d.pack(ctx, job, filepath.Join(d.opts.dir, "built", strconv.Itoa(n))) // files of two folders may have one name
		if err != nil {
			return nil, err
		}
		m, err := pack.Open(path)
		if err != nil {
			return nil, err
		}
		all = append(all, packed{m, job, path})
	}
	return all, nil
}

// submit starts the jobs given. Those that already live go on as they are given.
func (d *dev) submit(ctx context.Context, jobs []packed) error {
	if s := memtune.SmallStateBudget(d.opts.stateBudget, d.opts.parallelism); s != "" && len(jobs) > 0 {
		d.out.Linef("%s", s)
	}
	params := map[string]string{}
	if err := cli.ParsePairs("--param", d.opts.params, params); err != nil {
		return err
	}
	for _, i := range d.cluster.Jobs.Jobs() {
		if !i.Phase.Terminal() && !d.aside[i.ID] {
			d.out.Linef("%s resumes%s", i.Pipeline, lastEpoch(i.Epochs))
		}
	}
	for _, job := range jobs {
		live := d.cluster.Jobs.Live(dataflow.Pipeline(job.Name))
		err := d.begin(ctx, job, live, params)
		ended := errors.As(err, new(*fsm.DrainedError))
		switch {
		case err != nil && !ended:
			return fmt.Errorf("%s: %w", job.given, err)
		case live != nil: // also to commit the end of its input
			d.cluster.Jobs.Continue(live.ID)
		case ended:
			d.out.Linef("%s has finished because all its sources ended: run it under another name to start from scratch", job.Name)
		}
	}
	return nil
}

// begin submits a job, unless its pipeline has one that lives and is the same.
func (d *dev) begin(ctx context.Context, job packed, live *fsm.Job, params map[string]string) error {
	req := node.RunRequest{Pack: job.path, Params: params}
	if live == nil {
		req.Parallelism, req.Options.Checkpoint = d.opts.parallelism, checkpointOptions(d.opts)
		req.Options.Autoscale = d.opts.autoscale
		req.Fresh = d.opts.fresh && !d.opts.takeOver && d.opts.checkpoints != "" // these were not deleted with the folder
		req.TakeOver = d.opts.takeOver || req.Fresh
		if d.opts.onDemand {
			req.Options.Checkpoint.Interval = -1
		}
	}
	if live == nil || live.PackHash != job.Sum {
		id, err := d.cluster.Run(ctx, req)
		switch {
		case live != nil && errors.As(err, new(*fsm.LiveError)): // it is the same code
		case err != nil:
			return err
		case live != nil:
			d.out.Linef("%s continues with the new code as %s", job.Name, id)
			if now := d.cluster.Jobs.Live(live.Pipeline); now != nil && sqljob.Rebuilding(&now.Graph) != nil {
				d.out.Linef("%s is updating %s", job.Name, strings.Join(sqljob.Rebuilding(&now.Graph), ", "))
			}
			return nil
		default:
			d.out.Linef("%s runs as %s", job.Name, id)
			return nil
		}
	}
	renewed, err := d.cluster.Renew(ctx, req, job.Name)
	if renewed && err == nil {
		d.out.Linef("%s continues with the new parameters", job.Name)
	}
	return err
}

// lastEpoch says from where a job goes on.
func lastEpoch(epochs []fsm.EpochRecord) string {
	if len(epochs) == 0 {
		return " from its start"
	}
	last, kind := epochs[len(epochs)-1], "checkpoint"
	if last.Kind == checkpoint.Savepoint {
		kind = "savepoint"
	}
	return fmt.Sprintf(" from %s %d", kind, last.Epoch)
}

func checkpointOptions(o devOptions) checkpoint.Options {
	return checkpoint.Options{Interval: o.interval, Timeout: o.timeout, CommitTimeout: o.commitTimeout}
}

// compiler returns what reads the files on the command line, with its parameters.
func (d *dev) compiler() (source.Compiler, error) {
	c := source.Compiler{Lake: source.LakeAt(d.data().Location(""), d.opts.secrets), Stderr: d.out.Out, Params: map[string]string{}}
	return c, cli.ParsePairs("--param", d.opts.params, c.Params)
}

// pack returns the path of a pack, building it in dir from a folder, a flow or an SQL job.
func (d *dev) pack(ctx context.Context, job, dir string) (string, error) {
	st, err := source.Stat(job)
	if err != nil {
		return "", err
	}
	if !st.IsDir() && !source.IsJobFile(job) {
		return job, source.CheckPack(job)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	abs, err := filepath.Abs(job)
	if err != nil {
		return "", err
	}
	if source.IsJobFile(job) {
		to := filepath.Join(dir, filepath.Base(abs)+pack.Suffix)
		reader, err := d.compiler()
		if err != nil {
			return "", err
		}
		return to, reader.Pack(ctx, job, to, "")
	}
	built, err := source.BuildPack(ctx, d.out.Out, pack.BuildOptions{Dir: job, Out: filepath.Join(dir, filepath.Base(abs)+pack.Suffix)})
	if err != nil {
		return "", err
	}
	return built.Path, nil
}

// watch reports changes until the user or the end of the input stops it. It calls stopApplying before it suspends the jobs.
func (d *dev) watch(ctx context.Context, interrupted <-chan os.Signal, stopApplying func()) error {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	draining := false
	for {
		infos := d.out.Jobs(d.cluster.Jobs)
		d.out.ShowChanges(d.started, infos)
		d.out.ShowRuns(d.started, d.cluster.Book().Look)
		if d.opts.untilDone {
			d.out.ShowProgress(d.started, infos)
		}
		select {
		case err := <-d.loaded:
			if err != nil {
				return err
			}
			d.loaded = nil
			d.out.Linef("all input is in its topics: %s", d.feed)
		case line := <-d.lines:
			d.out.Linef("%s", line)
		case <-tick.C:
		case <-interrupted:
			stopApplying()
			return daemon.Suspend(ctx, d.cluster, d.out, interrupted, "weir dev --dir "+d.opts.dir)
		case <-ctx.Done():
			stopApplying()
			return daemon.Suspend(context.WithoutCancel(ctx), d.cluster, d.out, interrupted, "weir dev --dir "+d.opts.dir)
		}
		if err := firstFailure(infos); err != nil && d.opts.untilDone {
			return err
		}
		if d.opts.untilDone && d.loaded == nil && !draining && report.AllRead(infos, d.feed.Topics()) {
			draining = true
			if err := d.drain(ctx, infos); err != nil {
				return err
			}
			if err := d.refresh(ctx); err != nil {
				return err
			}
			infos = d.cluster.Jobs.Jobs()
			sayUnreadFiles(d.out, infos)
			return d.data().Write(ctx, d.out.Progress, d.started, infos, d.feed)
		}
	}
}

func firstFailure(infos []jobmanager.Info) error {
	for _, i := range infos {
		if i.Phase == fsm.Failed {
			return fmt.Errorf("job %s (%s) failed: %s", i.ID, i.Pipeline, i.Reason)
		}
	}
	return nil
}

// emptyDir removes a folder that weir made; it refuses any other.
func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(entries) == 0 {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--fresh: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "raft")); err != nil {
		return fmt.Errorf("--fresh: %s is not empty and was not made by weir dev: choose another --dir", dir)
	}
	unlock, err := daemon.LockDir("dir", dir)
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(dir), unlock())
}

// capturePrints copies to the logs of jobs what their code prints in this process, until restore is called. The text
// still goes where it went before. Weir's own output is not captured, because its writers have the original files.
func capturePrints(jobs *joblog.Recorder) (restore func(), err error) {
	stdout, err := daemon.Capture(&os.Stdout, joblog.NewOutput(func(line string) { jobs.Printed("stdout", line) }))
	if err != nil {
		return nil, err
	}
	stderr, err := daemon.Capture(&os.Stderr, joblog.NewOutput(func(line string) { jobs.Printed("stderr", line) }))
	if err != nil {
		stdout()
		return nil, err
	}
	return func() { stdout(); stderr() }, nil
}

// drain ends every live job with all its output committed. The jobs of diamonds come last, and each after its inputs.
func (d *dev) drain(ctx context.Context, infos []jobmanager.Info) error {
	d.out.Linef("all input is read: draining")
	errs := make([]error, len(infos))
	drain := func(n int) {
		if n < 0 || infos[n].Phase.Terminal() {
			return
		}
		if _, err := d.cluster.Jobs.Stop(ctx, infos[n].ID, true); err != nil && !d.ended(infos[n].ID) {
			errs[n] = err
		}
	}
	ordered := d.cluster.Jobs.InDiamonds()
	var wg sync.WaitGroup
	for n, i := range infos {
		if !slices.Contains(ordered, i.ID) {
			wg.Go(func() { drain(n) })
		}
	}
	wg.Wait()
	for _, id := range ordered {
		drain(slices.IndexFunc(infos, func(i jobmanager.Info) bool { return i.ID == id }))
	}
	return errors.Join(errs...)
}

// ended reports that a job came to its own end.
func (d *dev) ended(id dataflow.JobID) bool {
	return slices.ContainsFunc(d.cluster.Jobs.Jobs(), func(i jobmanager.Info) bool { return i.ID == id && i.Phase == fsm.Finished })
}
