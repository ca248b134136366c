package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/jobmanager"
)

// A Conn is a command's connection to a cluster, and its output. Bind fills it in before the command runs.
type Conn struct {
	Target   *target.Target // where the cluster is
	API      *api.Client    // nil before Reach
	Patience time.Duration  // how long Reach waits for an answer; 0 is the default of api.Options

	Format   cli.Format
	Out      io.Writer     // takes the result
	Progress *cli.Progress // takes notes, and shows what the command waits for

	reached bool
}

// Bind gives commands and their subcommands the client flags, and makes each reach the cluster before it runs.
// It returns the commands.
func (c *Conn) Bind(commands ...*cobra.Command) []*cobra.Command { return c.bind(commands, true) }

// BindLazily is Bind for commands that check their arguments first, and call Reach if they need the cluster.
func (c *Conn) BindLazily(commands ...*cobra.Command) []*cobra.Command {
	return c.bind(commands, false)
}

func (c *Conn) bind(commands []*cobra.Command, reachFirst bool) []*cobra.Command {
	for _, cmd := range commands {
		c.bind(cmd.Commands(), reachFirst)
		run := cmd.RunE
		if run == nil {
			continue
		}
		target.AddFlags(cmd)
		if cmd.Flags().Lookup("output") == nil { // or it has more formats
			cli.AddFormat(cmd, &c.Format)
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			c.Out, c.Progress = cmd.OutOrStdout(), cli.NewProgress(cmd.ErrOrStderr(), 5*time.Second)
			defer c.Progress.Wipe()
			_ = c.Locate(cmd, ".") // Reach returns the error, unless the command locates another project first
			if reachFirst {
				if err := c.Reach(cmd.Context()); err != nil {
					return err
				}
			}
			err := run(cmd, args)
			if errors.Is(err, api.NoResponse) && c.reached {
				return fmt.Errorf("%w: weir list and weir history show what was done", err)
			}
			return err
		}
	}
	return commands
}

// Locate finds the cluster of a command, for the project that the folder dir is in.
func (c *Conn) Locate(cmd *cobra.Command, dir string) error {
	c.Target, c.API, c.reached = target.Find(cmd, dir), nil, false
	return c.Target.Err()
}

// Reach finds a job manager that answers soon, or returns an error. What comes after it
// may take as long as a savepoint does.
func (c *Conn) Reach(ctx context.Context) (err error) {
	if err := c.Target.Err(); err != nil {
		return err
	}
	if c.API == nil {
		if c.API, err = c.Target.UserClient(c.Patience); err != nil {
			return err
		}
	}
	err = c.Target.Connect(ctx, c.API)
	c.reached = err == nil
	return err
}

// Lake returns the cluster's lake, ready to be opened.
func (c *Conn) Lake(ctx context.Context) (string, error) {
	if err := c.Reach(ctx); err != nil {
		return "", err
	}
	return c.Target.ClusterLake(ctx, c.API)
}

// Client returns the client of the cluster, once that is reached.
func (c *Conn) Client(ctx context.Context) (*api.Client, error) {
	err := c.Reach(ctx)
	return c.API, err
}

// Job returns a job by its id or its pipeline.
func (c *Conn) Job(ctx context.Context, name string) (jobmanager.Info, error) {
	j, err := c.API.Job(ctx, name)
	return j.JobInfo, err
}

// Print writes v as JSON where that was asked for, else as text.
func (c *Conn) Print(v any, text func(w io.Writer)) error {
	return c.Format.Print(c.Out, v, text)
}

// Done returns err, or else prints a sentence that says what the command did.
func (c *Conn) Done(err error, format string, args ...any) error {
	if err != nil {
		return err
	}
	text := fmt.Sprintf(format, args...)
	return c.Print(map[string]string{"done": text}, func(w io.Writer) { fmt.Fprintln(w, text) })
}

// During shows what is waited for until work ends.
func (c *Conn) During(what string, work func() error) error {
	return c.Progress.During(func(time.Duration) string { return what }, work)
}
