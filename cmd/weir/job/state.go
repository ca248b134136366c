package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node/statetable"
)

func stateCommand(c *client.Conn) *cobra.Command {
	cmd := &cobra.Command{
		Use: "state", Short: "Read a job's keyed state, or export it to a Delta table",
		Long: `Reads the keyed state in a job's newest checkpoint, or in the one that --checkpoint names. The job
need not be running. In place of a job, you can name the path or URL of a savepoint, which is read
on this machine without a cluster.`,
		Example: `  weir state list orders
  weir state get orders totals anna
  weir state export orders totals --to debug.totals`,
	}
	var req api.StateRequest
	for _, sub := range []*cobra.Command{stateList(c, &req), stateGet(c, &req), stateExport(c, &req)} {
		sub.Flags().Uint64Var((*uint64)(&req.Checkpoint), "checkpoint", 0, "number of the checkpoint or savepoint to read (default: the newest)")
		cmd.AddCommand(sub)
	}
	return cmd
}

func stateList(c *client.Conn, req *api.StateRequest) *cobra.Command {
	return &cobra.Command{
		Use: "list JOB | SAVEPOINT", Short: "List the operators with keyed state, and their types", Args: cobra.ExactArgs(1),
		Long:    `Lists each operator that has keyed state, with the type of its keys and the kind and type of each state.`,
		Example: `  weir state list orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := readState(cmd.Context(), c, args[0], *req, (*api.Client).ListState, func(from *checkpoint.Source) (*api.StateListing, error) {
				return statetable.List(from.Manifest)
			})
			if err != nil {
				return err
			}
			return c.Print(l, func(w io.Writer) {
				fmt.Fprintf(w, "%s\n\nOPERATOR\tSTATE\tKIND\tTYPE\n", checkpointText(l.Checkpoint))
				for _, op := range l.Operators {
					fmt.Fprintf(w, "%s\t-\tkey\t%s\n", op.Name, op.Key)
					for _, s := range op.States {
						fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", op.Name, s.Name, s.Kind, s.Type)
					}
				}
			})
		},
	}
}

func checkpointText(c api.StateCheckpoint) string {
	return fmt.Sprintf("%s %d of pipeline %s", c.Kind, c.Epoch, c.Pipeline)
}

func stateGet(c *client.Conn, req *api.StateRequest) *cobra.Command {
	return &cobra.Command{
		Use: "get JOB OPERATOR [KEY]", Short: "Print the state of one key as JSON", Args: cobra.RangeArgs(2, 3),
		Long: `Prints all that an operator keeps for a key, and the checkpoint that it was read from. KEY is a string
as it is, and JSON for any other type. Without KEY, it prints the operator's broadcast state.
An SQL job also takes SQL values, as weir why prints them: 7, NULL or (7, 'anna', DATE '2026-03-01').

A key without state is no error: the output then has "found": false.`,
		Example: `  weir state get orders totals anna
  weir state get orders daily '{"shop": "north", "day": 20453}' --checkpoint 42
  weir state get /mnt/backups/orders-42 totals anna`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if req.Operator = dataflow.OperatorID(args[1]); len(args) == 3 {
				req.Key = &args[2]
			}
			got, err := readState(cmd.Context(), c, args[0], *req, (*api.Client).GetState, func(from *checkpoint.Source) (*api.KeyState, error) {
				return statetable.Get(cmd.Context(), from, req.Operator, req.Key)
			})
			if err != nil {
				return err
			}
			if !got.Found {
				c.Progress.Linef("operator %q has no such state in %s", req.Operator, checkpointText(got.Checkpoint))
			}
			return cli.PrintJSON(c.Out, got)
		},
	}
}

func stateExport(c *client.Conn, req *api.StateRequest) *cobra.Command {
	var to tableFlag
	cmd := &cobra.Command{
		Use: "export JOB OPERATOR --to TABLE", Short: "Write an operator's state to a new Delta table", Args: cobra.ExactArgs(2),
		Long: `Writes a table with one row per key, or per key and window, and a column for each state. A job can
start with the state in such a table: see --state of weir run.

The job manager writes the table. TABLE is a name in the cluster's lake, a URL, or a path that begins
with / or a dot. A savepoint that you name by its path or URL is exported on this machine, to a path
or URL.`,
		Example: `  weir state export orders totals --to debug.totals
  weir state export /mnt/backups/orders-42 totals --to ./totals`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if to == "" {
				return errors.New("weir state export: --to names the table to write")
			}
			req.Operator, req.To = dataflow.OperatorID(args[1]), string(to)
			var done *api.StateExport
			err = c.During("exporting the state of "+args[1], func() (err error) {
				done, err = readState(cmd.Context(), c, args[0], *req, (*api.Client).ExportState, func(from *checkpoint.Source) (*api.StateExport, error) {
					return exportHere(cmd.Context(), from, *req)
				})
				return err
			})
			if err != nil {
				return err
			}
			return c.Print(done, func(w io.Writer) {
				fmt.Fprintf(w, "%d rows of %s are in %s\n", done.Rows, checkpointText(done.Checkpoint), savepoint.Public(req.To))
			})
		},
	}
	cmd.Flags().Var(&to, "to", "Delta table to create")
	return cmd
}

func exportHere(ctx context.Context, from *checkpoint.Source, req api.StateRequest) (done *api.StateExport, err error) {
	if !savepoint.IsURL(req.To) && !filepath.IsAbs(req.To) && !secret.IsReference(req.To) {
		return nil, fmt.Errorf("%s is a name in a cluster's lake, and this savepoint is read without a cluster: give --to a URL or a path, such as ./%s", req.To, req.To)
	}
	err = withRevealed(req.To, func(table string) error {
		store, err := cloud.Open(ctx, table)
		if err == nil {
			done, err = statetable.Export(ctx, from, req.Operator, store)
		}
		return err
	})
	return done, err
}

// withRevealed calls f with a location that has the values of this machine's secrets.
func withRevealed(location string, f func(string) error) error {
	secrets := secret.New(os.Getenv(cli.Variable("secrets")))
	location, err := secrets.Reveal(location)
	if err != nil {
		return err
	}
	return secrets.HideError(savepoint.HideCredentials(location, f(location)))
}

// savepointKey matches the location that weir savepoint prints for a savepoint in the cluster's store.
var savepointKey = regexp.MustCompile(`^pipelines/([^/]+)/epochs/([0-9]{20})(?:/manifest\.json)?$`)

// readState has the job manager read a checkpoint of a job, or reads a savepoint at a path or URL itself. The name of
// a pipeline has no slash and begins with no dot.
func readState[T any](ctx context.Context, c *client.Conn, job string, req api.StateRequest,
	remote func(*api.Client, context.Context, string, api.StateRequest) (T, error), here func(*checkpoint.Source) (*T, error)) (v *T, err error) {
	isLocation := strings.Contains(job, "/") || strings.HasPrefix(job, ".")
	if isLocation && req.Checkpoint != 0 {
		return nil, errors.New("a savepoint holds only one checkpoint: leave out --checkpoint, or name the job")
	}
	if m := savepointKey.FindStringSubmatch(job); m != nil {
		epoch, err := strconv.ParseUint(m[2], 10, 64)
		job, req.Checkpoint, isLocation = m[1], dataflow.Epoch(epoch), err != nil
	}
	if !isLocation {
		if err := c.Reach(ctx); err != nil {
			return nil, err
		}
		got, err := remote(c.API, ctx, job, req)
		return &got, err
	}
	err = withRevealed(job, func(location string) error {
		from, err := savepoint.Open(ctx, builtin.Openers(), journal.Lookup, location)
		if err != nil {
			return err
		}
		defer from.Objects.Store.Close()
		v, err = here(from)
		return err
	})
	return v, err
}

// A tableFlag names a table for the job manager. A path that begins with a dot is made absolute, because any other
// relative path is one in the lake.
type tableFlag string

func (t *tableFlag) String() string { return string(*t) }

// Type names the value in the help.
func (*tableFlag) Type() string { return "TABLE" }

func (t *tableFlag) Set(text string) (err error) {
	if strings.HasPrefix(text, ".") {
		text, err = filepath.Abs(text)
	}
	*t = tableFlag(text)
	return err
}

// stateTablesOf reads the values of --state.
func stateTablesOf(pairs []string) (map[dataflow.OperatorID]string, error) {
	tables := map[dataflow.OperatorID]string{}
	for _, pair := range pairs {
		name, text, _ := strings.Cut(pair, "=")
		op := dataflow.OperatorID(name)
		if name == "" || text == "" || savepoint.IsURL(name) {
			return nil, errors.New("--state takes OPERATOR=TABLE")
		}
		if tables[op] != "" {
			return nil, fmt.Errorf("--state names operator %q twice", name)
		}
		var table tableFlag
		if err := table.Set(text); err != nil {
			return nil, err
		}
		tables[op] = string(table)
	}
	return tables, nil
}
