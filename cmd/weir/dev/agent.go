package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/from"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/jobfile"
)

// agentOptions is what only the command line of weir agent says.
type agentOptions struct {
	devOptions
	buffer memtune.ByteSize
	key    string
	flume  string // the agent, where a file of Flume's has several
}

// AgentCommand is weir agent.
func AgentCommand() *cobra.Command {
	o := agentOptions{buffer: 1 << 30}
	o.stateBudget = 16 << 20
	cmd := &cobra.Command{
		Use: "agent FLOW.yaml | FLUME.conf ...", Short: "Run flows on an edge machine and forward their records", Args: cobra.MinimumNArgs(1),
		Long: `Runs the given flows in one small process, without a cluster. It also runs Flume agent
configurations (.conf, .properties) directly. Rows for Kafka, tables and servers are buffered on the
local disk until the destination accepts them.

SIGTERM or Ctrl-C stops the agent with a checkpoint, and a second signal exits immediately. SIGHUP
reloads the flows. After a crash the agent resumes from its last checkpoint.

The exit code is 0 if the agent was stopped or all flows reached the end of their input. It is 1 if
a flow is invalid or has failed permanently.

Each flag is also an environment variable, such as WEIR_STATE for --state.`,
		Example: `  weir agent logs.yaml --kafka kafka:9092 --state /var/lib/weir
  weir agent flume.conf --agent a1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runAgent(context.WithoutCancel(cmd.Context()), o, args, cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.dir, "state", "./weir-agent", "folder for checkpoints and buffered rows; no other process may use it")
	f.StringVar(&o.broker, "kafka", "", "bootstrap servers of the default Kafka connection")
	f.Var(&o.buffer, "buffer", "size of the disk buffer of each sink; when it is full, the flow stops reading")
	f.StringVar(&o.key, "buffer-key", "", "secret that encrypts the disk buffers, as secret:NAME or env:NAME (default: no encryption)")
	f.StringVar(&o.flume, "agent", "", "name of the Flume agent to run, if the file defines several")
	f.StringVar(&o.logFile, "log", "-", "log file, or - for standard error; a file is rotated at 64 MiB and three old files are kept")
	f.StringVar(&o.listen, "listen", "", "address of the REST API and the web console (default: none)")
	f.StringVar(&o.lake, "lake", "", "folder or URL of the tables (default STATE/lake)")
	f.DurationVar(&o.interval, "checkpoint-interval", time.Second, "time between checkpoints while rows are arriving")
	cli.AddParallelism(f, &o.parallelism, &o.autoscale, 1, "parallelism of the flows")
	f.Var(&o.stateBudget, "state-budget", "memory for windows and other keyed state")
	f.StringArrayVar(&o.settings, "set", nil, "setting as KEY=VALUE, such as a property of a named connection; may be repeated")
	f.StringArrayVar(&o.params, "param", nil, "parameter of the flows, as KEY=VALUE; may be repeated")
	cli.AddSecrets(f, &o.secrets)
	daemon.AddKeys(f, &o.keys)
	cli.ByVariable(cmd)
	return cmd
}

// agentSettings are those by which rows wait on the disk.
func (o *agentOptions) agentSettings(secrets *secret.Store) ([]string, error) {
	if o.buffer < 1<<20 {
		return nil, fmt.Errorf("--buffer %s: the disk buffer of a sink must be 1MB or more", &o.buffer)
	}
	all := []string{flow.BufferSetting + "=" + strconv.FormatInt(int64(o.buffer), 10), seal.DirSetting + "=" + o.dir}
	if o.key == "" {
		return all, nil
	}
	text, err := secrets.Reveal(o.key)
	if err == nil && text == o.key {
		err = errors.New("name the secret, secret:NAME or env:NAME: other users can read a command line")
	}
	if err == nil {
		_, err = seal.New(text)
	}
	if err != nil {
		return nil, fmt.Errorf("--buffer-key: %w", err)
	}
	return append(all, seal.KeySetting+"="+o.key), nil
}

func runAgent(ctx context.Context, o agentOptions, files []string, out io.Writer) (err error) {
	_ = memtune.ForgetProgram() // its start read much that is not read again
	keys, err := cluster.LoadKeys(o.keys)
	if err == nil && o.listen != "" {
		err = cluster.CheckListen("listen", o.listen, keys)
	}
	if err != nil {
		return err
	}
	found, err := findFlows(files, o.flume) // before anything is made
	if err != nil {
		return err
	}
	secrets := secret.New(o.secrets)
	buffer, err := o.agentSettings(secrets)
	if err != nil {
		return err
	}
	memtune.TuneSmall()
	o.settings, o.slots, o.keepJobs, o.onDemand = slices.Concat(buffer, found.settings, o.settings), max(1, o.parallelism), 1, true
	if o.autoscale != nil {
		o.slots = o.autoscale.Clamp(max(o.autoscale.Max, runtime.GOMAXPROCS(0)))
	}
	log, lines, leave, err := daemon.OpenFolder("state", o.dir, o.logFile, nil, secrets)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, leave()) }()
	interrupted, again := make(chan os.Signal, 2), make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	signal.Notify(again, syscall.SIGHUP)
	defer daemon.StopAfterEcho(interrupted)
	defer signal.Stop(again)
	d := &dev{opts: o.devOptions, started: time.Now(), out: daemon.NewStatus(out), log: lines, brokers: o.broker}
	if err := d.startCluster(ctx, keys, log, secrets, nil, func(dataflow.Pipeline) bool { return true }); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.cluster.Close()) }()
	stopREST, err := d.serve(keys)
	if err != nil {
		return err
	}
	defer stopREST()
	a := &agent{dev: d, files: files, flume: o.flume, log: log, settings: found.settings,
		covered: map[dataflow.JobID]*cover{}, told: map[dataflow.JobID]string{}}
	if err := a.submit(ctx, found); err != nil {
		return err
	}
	forget := time.AfterFunc(startupTime, func() { _ = memtune.ForgetProgram() }) // it goes without
	defer forget.Stop()
	return a.watch(ctx, interrupted, again)
}

// startupTime is how long flows take to start. After it, the agent releases the pages that only the start needed.
const startupTime = 500 * time.Millisecond

// An agent runs the flows of some files in this process.
type agent struct {
	*dev
	files    []string
	flume    string
	settings []string // of Flume's files, when the process began
	log      *slog.Logger
	covered  map[dataflow.JobID]*cover
	told     map[dataflow.JobID]string // the last failure of each flow that was logged
}

// A cover is what checkpoints have of a flow.
type cover struct {
	rows  int64     // that had moved when the last one was asked for
	since time.Time // when some had moved last
	more  int       // checkpoints since
	taken time.Time // when the last one was
}

// A finding is the flows of some files.
type finding struct {
	files    []string // flows as they are
	made     []from.Flow
	names    map[dataflow.Pipeline]bool
	settings []string
	notes    []string
}

// findFlows reads flows, and makes them of Flume's files.
func findFlows(files []string, flume string) (*finding, error) {
	x := &finding{names: map[dataflow.Pipeline]bool{}}
	for _, file := range files {
		switch {
		case jobfile.IsFlow(file):
			f, err := source.Compiler{}.Read(context.Background(), file)
			if err != nil {
				return nil, err
			}
			x.files, x.names[dataflow.Pipeline(f.Pipeline())] = append(x.files, file), true
		case source.IsFlume(file):
			made, err := source.ImportFlows(file, flume)
			if err != nil {
				return nil, err
			}
			for _, f := range made.Flows {
				x.made, x.names[dataflow.Pipeline(f.Name)] = append(x.made, f), true
			}
			for _, key := range slices.Sorted(maps.Keys(made.Settings)) {
				x.settings = append(x.settings, key+"="+made.Settings[key])
			}
			for _, n := range made.Notes {
				x.notes = append(x.notes, n.Error())
			}
		default:
			return nil, fmt.Errorf("%s is neither a flow (.yaml) nor a Flume configuration (.conf, .properties)", file)
		}
	}
	return x, nil
}

// submit starts flows, or lets them go on, and puts others to rest.
func (a *agent) submit(ctx context.Context, found *finding) error {
	if !slices.Equal(found.settings, a.settings) {
		return errors.New("the files now name different servers: restart the agent")
	}
	for _, n := range found.notes {
		if a.out.Linef("%s", n); a.opts.logFile != "-" {
			a.log.Warn(n)
		}
	}
	made := filepath.Join(a.opts.dir, "made")
	if err := source.WriteFlows(io.Discard, found.made, made); err != nil {
		return err
	}
	for _, f := range found.made {
		found.files = append(found.files, filepath.Join(made, f.Name+".yaml"))
	}
	jobs, err := a.packs(ctx, found.files)
	if err != nil {
		return err
	}
	a.aside = map[dataflow.JobID]bool{}
	for _, i := range a.cluster.Jobs.Jobs() {
		if !i.Phase.Terminal() && found.names[i.Pipeline] {
			continue
		}
		if a.aside[i.ID] = true; i.Phase.Terminal() {
			continue
		}
		a.out.Linef("%s is no longer listed: it is suspended, and resumes when it is listed again", i.Pipeline)
		if err := a.cluster.Jobs.Hold(ctx, i.ID); err != nil {
			return fmt.Errorf("%s: %w", i.Pipeline, err)
		}
	}
	return a.dev.submit(ctx, jobs)
}

// watch takes checkpoints while rows come, until all flows have ended or the user stops them.
func (a *agent) watch(ctx context.Context, interrupted, again <-chan os.Signal) error {
	tick := time.NewTicker(max(a.opts.interval, 100*time.Millisecond))
	defer tick.Stop()
	for {
		infos := slices.DeleteFunc(a.cluster.Jobs.Jobs(), func(i jobmanager.Info) bool { return a.aside[i.ID] })
		if !slices.ContainsFunc(infos, func(i jobmanager.Info) bool { return !i.Phase.Terminal() }) {
			sayUnreadFiles(a.out, infos)
			return firstFailure(infos)
		}
		a.tell(infos)
		a.checkpoint(ctx, infos)
		select {
		case <-tick.C:
		case <-again:
			found, err := findFlows(a.files, a.flume)
			if err == nil {
				err = a.submit(ctx, found)
			}
			if err != nil {
				a.log.Error("the flows go on as they were", "error", err)
			}
		case <-interrupted:
			return daemon.Suspend(ctx, a.cluster, a.out, interrupted, "weir agent --state "+a.opts.dir)
		}
	}
}

// tell says once why a flow started again.
func (a *agent) tell(infos []jobmanager.Info) {
	for _, i := range infos {
		if i.Phase == fsm.Restarting && i.Reason != "" && i.Reason != a.told[i.ID] {
			a.told[i.ID] = i.Reason
			a.log.Warn("a flow failed and is tried again", "flow", i.Pipeline, "error", i.Reason)
		}
	}
}

// lateCheckpoints are taken so long after the last rows: sources let files go when these have rested.
var lateCheckpoints = []time.Duration{3 * time.Second, 10 * time.Second, 35 * time.Second, 40 * time.Second}

// timedCheckpoints is the interval of an idle flow whose sink has work that becomes due without new rows.
const timedCheckpoints = 15 * time.Second

func publishesByTime(op dataflow.Operator) bool {
	return op.Kind == dataflow.KindSink && (op.Connector.Options["roll_interval"] != "" || op.Connector.Options["success_file"] != "")
}

// checkpoint asks for one of each flow in which rows moved since the last: a machine that has nothing to tell writes
// nothing to its disk.
func (a *agent) checkpoint(ctx context.Context, infos []jobmanager.Info) {
	for _, i := range infos {
		rows := int64(0)
		for _, op := range i.Operators {
			rows += op.In + op.Out
		}
		c := a.covered[i.ID]
		if c == nil {
			c = new(cover)
			a.covered[i.ID] = c
		}
		switch {
		case i.Phase != fsm.Running:
			continue
		case rows != c.rows:
			c.since, c.more = time.Now(), 0
		case time.Since(c.taken) >= timedCheckpoints && slices.ContainsFunc(i.Plan.Graph.Operators, publishesByTime):
		case c.since.IsZero() || c.more == len(lateCheckpoints) || time.Since(c.since) < lateCheckpoints[c.more]:
			continue
		default:
			c.more++
		}
		if _, err := a.cluster.Jobs.Checkpoint(ctx, i.ID, false); err != nil {
			a.log.Info("a checkpoint was not taken and will be tried again", "flow", i.Pipeline, "error", err)
			continue
		}
		c.rows, c.taken = rows, time.Now()
	}
}
