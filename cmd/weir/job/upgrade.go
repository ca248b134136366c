package job

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/jobfile"
)

func upgradeCommand(c *client.Conn) *cobra.Command {
	var req jobmanager.Request
	var detach bool
	cmd := &cobra.Command{
		Use: "upgrade JOB FLOW.yaml | JOB.sql | PACK | FOLDER [-- KEY=VALUE ...]", Short: "Upgrade a running job to a new version and keep its state", Args: cobra.MinimumNArgs(2),
		Long: `Loads the new version next to the running one and switches over at a checkpoint. It refuses an
upgrade for which weir plan reports lost state. The parallelism and the parameters stay as they are
unless you give new ones.

For an SQL job it shows the plan, in which each changed view is derived, rebuilt or continued. The
command waits until the views have changed, but that also continues without it.`,
		Example: `  weir upgrade orders orders.yaml
  weir upgrade revenue revenue.sql
  weir upgrade shop shop.wj -p 8 -- region=south`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if req.Params, err = cli.Params(cmd, args[2:]); err != nil {
				return err
			}
			session, done, err := deploy.From(cmd.Context(), c, args[1], req.Params)
			if err != nil {
				return err
			}
			defer done()
			session.Configure(args[1], &req)
			if jobfile.IsSQL(args[1]) {
				p, _ := session.Preview(cmd.Context(), io.Discard, args[0], args[1], req) // the upgrade reports what is wrong
				(&review.Page{W: cmd.ErrOrStderr()}).Datasets(p.Changes)
				req.Ways = map[string]api.Way{}
				for _, change := range p.Changes {
					req.Ways[change.Name] = change.Way
				}
			}
			made, err := session.Upgrade(cmd.Context(), cmd.ErrOrStderr(), args[0], args[1], req)
			if err == nil {
				noteFixedParallelism(cmd.Context(), c, string(made.Job), req.Parallelism)
				err = session.Reschedule(cmd.Context(), args[1], string(made.Job))
			}
			if err == nil && !detach {
				err = deploy.RebuildDriver(c, nil).AwaitViews(cmd.Context(), string(made.Job))
			}
			if err != nil {
				return err
			}
			return c.Print(made, func(w io.Writer) { fmt.Fprintf(w, "%s is upgraded to %s\n", made.Job, cli.AbsPath(args[1])) })
		},
	}
	cli.AddParams(cmd, "the new version")
	f := cmd.Flags()
	f.BoolVarP(&detach, "detached", "d", false, "do not wait until the rebuilt views of an SQL job have replaced the old ones")
	cli.AddParallelism(f, &req.Parallelism, &req.Options.Autoscale, 0, "new default parallelism of operators")
	f.StringSliceVar(&req.Forget, "forget", nil, deploy.ForgetUsage)
	f.BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "drop the state of operators and fields that no longer exist")
	cli.AddFromLastCheckpoint(f, &req.FromLastCheckpoint)
	deploy.AddLoseHistory(cmd, &req.LoseHistory)
	return cmd
}
