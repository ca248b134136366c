package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/mainjob"
	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/bench/remote"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
)

// This file runs weir bench nexmark and mainjob on a cluster. A benchmark loads that fully, so only a flag can name it:
// a variable or a project that points to production must never decide.

const remoteFlag = "job-manager"

var credentialFlags = []string{"token", "tls-ca", "secret-file"}

func addRemoteFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String(remoteFlag, "", "run on the cluster with this REST address; no variable or project can set it")
	f.String("token", "", "with --job-manager, an access token that may submit jobs")
	f.String("tls-ca", "", "with --job-manager, the certificate of the cluster's certificate authority")
	f.String("secret-file", "", "with --job-manager, the file with the cluster secret")
	cli.NameVariables(cmd, credentialFlags...)
}

func isRemote(cmd *cobra.Command) bool { return cmd.Flags().Changed(remoteFlag) }

// connect returns a runner for the cluster of the command line. It refuses flags other than the common ones and those given.
func connect(cmd *cobra.Command, events cli.Count, parallelism int, interval time.Duration, applies ...string) (*remote.Runner, error) {
	applies = slices.Concat(applies, credentialFlags, []string{remoteFlag, "events", "parallelism", "checkpoint-interval", "output"})
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(applies, f.Name) || f.Value.String() == "html" {
			err = fmt.Errorf("--%s %s is only for a run on this machine: drop it or --%s", f.Name, f.Value, remoteFlag)
		}
	})
	given := func(name string) string { return cmp.Or(cmd.Flag(name).Value.String(), os.Getenv(cli.Variable(name))) }
	c := target.Cluster{Address: cmd.Flag(remoteFlag).Value.String(), Token: given("token")}
	c.Keys.CA, c.Keys.Secret = given("tls-ca"), given("secret-file")
	if cmd.Flags().Changed("secret-file") && !cmd.Flags().Changed("token") {
		c.Token = "" // the command line counts before WEIR_TOKEN
	}
	if c.Address == "" {
		err = errors.New("--job-manager is empty: give the REST address of a job manager, as HOST:PORT")
	}
	if err != nil {
		return nil, err
	}
	client, err := c.UserClient(0)
	if err != nil {
		return nil, err
	}
	r := &remote.Runner{API: client, Events: int64(events), Parallelism: parallelism, Interval: interval}
	return r, client.Connect(cmd.Context())
}

// runRemote runs workloads one after the other, and prints the results that it has even if one fails.
func (f *benchFlags) runRemote(cmd *cobra.Command, workloads []string, run func(context.Context, string) (remote.Result, error)) error {
	ctx, stop := cli.UntilEnd(cmd.Context()) // Ctrl-C must leave time to remove what the run has made
	defer stop()
	context.AfterFunc(ctx, stop) // a second one ends the program at once
	var results []remote.Result
	defer func() { printRemote(cmd.OutOrStdout(), results) }()
	for _, w := range workloads {
		fmt.Fprintln(cmd.ErrOrStderr(), "running", w)
		r, err := run(ctx, w)
		if err == nil && f.output == "json" {
			err = json.NewEncoder(cmd.OutOrStdout()).Encode(r)
		} else if err == nil {
			results = append(results, r)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", w, err)
		}
	}
	return nil
}

func printRemote(out io.Writer, results []remote.Result) {
	if len(results) == 0 {
		return
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "WORKLOAD\tEVENTS\tSECONDS\tEVENTS/S\tLATENCY OF\tP50 MS\tMAX MS\tLOAD OF EACH NODE")
	for _, r := range results {
		of, loads := "checkpoints", ""
		if r.Workload == bench.Latency {
			of = "records"
		}
		for _, n := range r.Nodes {
			loads += fmt.Sprintf("%s=%.2f ", cmp.Or(n.Node, "local"), n.Load)
		}
		fmt.Fprintf(w, "%s\t%d\t%.1f\t%.0f\t%s\t%.0f\t%.0f\t%s\n", r.Workload, r.Events, r.Seconds, r.PerSecond,
			of, r.P50, r.Max, cmp.Or(loads, "the run was too short"))
	}
	_ = w.Flush() // a closed output ends the program anyway
}

func (f *benchFlags) nexmarkRemote(cmd *cobra.Command, o bench.NexmarkOptions, sql bool) error {
	queries := []string{o.Query}
	if o.Query == "all" {
		queries = nil
		for _, q := range nexmark.Queries() {
			queries = append(queries, q.Name)
		}
	} else if _, err := nexmark.QueryNamed(o.Query); err != nil {
		return err
	}
	r, err := connect(cmd, cli.Count(o.Events), o.Parallelism, o.Interval, "query", "density", "sql")
	if err != nil {
		return err
	}
	return f.runRemote(cmd, queries, func(ctx context.Context, q string) (remote.Result, error) {
		return r.Nexmark(ctx, q, sql, o.Density)
	})
}

func (f *benchMainJob) mainJobRemote(cmd *cobra.Command) error {
	workloads := []string{bench.KafkaDelta, bench.Latency}
	if slices.Contains(workloads, f.workload) {
		workloads = []string{f.workload}
	} else if f.workload != "all" {
		return fmt.Errorf("a cluster runs the workloads %s and %s, and not %s", workloads[0], workloads[1], f.workload)
	}
	r, err := connect(cmd, f.events, f.parallelism, f.interval, "workload", "keys", "broker", "rate", "guarantee", "warm-up", "duration")
	if err != nil {
		return err
	}
	kafka, err := r.FindKafka(cmd.Context(), f.brokers)
	if err != nil {
		return err
	}
	return f.runRemote(cmd, workloads, func(ctx context.Context, w string) (remote.Result, error) {
		if w == bench.KafkaDelta {
			return r.MainJob(ctx, kafka, f.keys)
		}
		o := mainjob.PacedOptions{Rate: f.rate, Keys: f.keys, Warm: f.warm, Run: f.run, Committed: f.guarantee == "exactly_once"}
		return r.Latency(ctx, kafka, f.guarantee, o)
	})
}
