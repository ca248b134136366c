package local

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/model"
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
)

// Build is a job's build function.
type Build = node.Build

// Main is the main function of a program that is one job: it runs the job in a
// one-process cluster of its own, until the job ends or is interrupted (the first
// Ctrl-C stops it with a checkpoint, the next start resumes it). -help lists the
// flags; arguments KEY=VALUE are parameters of the job.
//
// The executable of a static pack is such a program. weir runs it as a worker
// process, and to ask what is in it, by arguments that only weir uses.
//
// Main does not return: it exits with 0, or with 1 and one sentence.
func Main(build Build) {
	if err := runMain(build, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "weir:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func runMain(build Build, args []string, out io.Writer) error {
	if asked, err := node.AnswerWeir(build, args); asked {
		return err
	}
	return runAlone(build, args, out)
}

// aloneOptions are the flags of a program that is one job.
type aloneOptions struct {
	dir, name, lake, checkpoints string
	autoscale                    *model.Autoscale
	parallelism                  int
	takeOver                     bool
	interval                     time.Duration
	budget                       memtune.ByteSize
	settings, params             map[string]string
}

func parseAlone(args []string, out io.Writer) (o aloneOptions, err error) {
	o.settings, o.params = map[string]string{}, map[string]string{}
	self := filepath.Base(os.Args[0])
	f := flag.NewFlagSet(self, flag.ContinueOnError)
	f.SetOutput(out)
	f.Usage = func() {
		fmt.Fprintf(out, "%s [flags] [KEY=VALUE ...] runs its job in a cluster of one process.\n", self)
		f.PrintDefaults()
	}
	f.StringVar(&o.dir, "dir", "./weir-data", "folder for everything: log, checkpoints, lake")
	f.StringVar(&o.name, "name", "job", "pipeline")
	f.StringVar(&o.lake, "lake", "", "folder or URL of the tables (default DIR/lake)")
	f.StringVar(&o.checkpoints, "checkpoints", "", "folder or URL of the checkpoints (default DIR/checkpoints)")
	f.BoolVar(&o.takeOver, "take-over", false, "resume from the checkpoints, even if they were written with another data folder")
	o.parallelism = 1
	f.Var(model.ParallelismFlag{Fixed: &o.parallelism, Auto: &o.autoscale}, "p",
		"parallelism: a `number`, auto or auto:MIN-MAX")
	o.interval = 10 * time.Second
	f.Func("checkpoint-interval", "time between checkpoints (default 10s)", func(s string) (err error) {
		o.interval, err = duration.Parse(s)
		return err
	})
	f.Func("param", "KEY=VALUE parameter of the job; may be repeated", func(s string) error { return pair(s, o.params) })
	o.budget = memtune.DefaultStateBudget()
	f.Var(&o.budget, "state-budget", "memory for keyed state")
	f.Func("set", "KEY=VALUE setting, such as a named connection; may be repeated", func(s string) error { return pair(s, o.settings) })
	if err := f.Parse(args); err != nil {
		return o, err
	}
	for _, a := range f.Args() {
		if err := pair(a, o.params); err != nil {
			return o, fmt.Errorf("parameter %q: %w", a, err)
		}
	}
	return o, nil
}

func pair(s string, into map[string]string) error {
	k, v, ok := strings.Cut(s, "=")
	if !ok || k == "" {
		return errors.New("want KEY=VALUE")
	}
	into[k] = v
	return nil
}

func runAlone(build Build, args []string, out io.Writer) (err error) {
	o, err := parseAlone(args, out)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := memtune.CheckStateBudget(o.budget); err != nil {
		return err
	}
	slots := max(6, o.parallelism)
	if a := o.autoscale; a != nil {
		slots = max(slots, a.Min, a.Max)
	}
	if s := memtune.SmallStateBudget(o.budget, o.parallelism); s != "" {
		fmt.Fprintln(os.Stderr, s)
	}
	memtune.TuneMemory(int64(o.budget))
	c, err := node.Start(ctx, node.Options{Dir: o.dir, Lake: o.lake, Checkpoints: o.checkpoints, Settings: o.settings, StateBudget: int64(o.budget),
		Slots: slots, Jobs: map[string]Build{linked: build}, Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	id := dataflow.JobID("")
	for _, j := range c.Jobs.Jobs() {
		if !j.Phase.Terminal() {
			id = j.ID
			fmt.Fprintf(out, "%s resumes as %s\n", j.Pipeline, id)
			if _, err := c.Renew(ctx, node.RunRequest{Pack: linked, Params: o.params}, string(id)); err != nil {
				return err
			}
		}
	}
	if id == "" {
		id, err = c.Run(ctx, node.RunRequest{Pack: linked, Name: o.name, Params: o.params, Parallelism: o.parallelism, TakeOver: o.takeOver,
			Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: o.interval}, Autoscale: o.autoscale}})
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s runs as %s, data in %s\n", o.name, id, o.dir)
	}
	if err := c.Wait(ctx, 100*time.Millisecond, nil); err != nil { // interrupted
		stop() // a second one ends the process
		fmt.Fprintln(out, "stopping with a checkpoint")
		return c.Suspend(context.Background())
	}
	return outcome(c.Jobs.Jobs(), id, out)
}

// linked is the name of the job in a program that is one.
const linked = "linked"

func outcome(jobs []jobmanager.Info, id dataflow.JobID, out io.Writer) error {
	for _, j := range jobs {
		if j.ID != id {
			continue
		}
		if j.Phase == fsm.Failed {
			return fmt.Errorf("%s failed: %s", id, j.Reason)
		}
		fmt.Fprintf(out, "%s %s\n", id, j.Phase)
	}
	return nil
}
