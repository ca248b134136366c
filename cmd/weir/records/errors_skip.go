package records

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/jobmanager"
)

func errorsSkip(c *client.Conn) *cobra.Command {
	req := jobmanager.SkipRequest{Offset: new(int64)}
	cmd := &cobra.Command{
		Use: "skip JOB --source NAME --split SPLIT --offset N", Short: "Skip one record on which a job keeps failing", Args: cobra.ExactArgs(1),
		Long: `Tells a Kafka or files source to drop one record, and restarts the job from its newest checkpoint.
A job that has failed for good skips the record when you run it again. The job's failure message
has this command with the right values wherever they are known.

The record is logged and counted, and it does not become a dead letter. The request is in the audit
log and in weir history. It is refused if a checkpoint has already passed the record.`,
		Example: `  weir errors skip orders --source orders --split orders/3 --offset 18822
  weir errors skip prices --source source --split in/prices.jsonl --offset 17`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if err := c.Reach(ctx); err != nil {
				return err
			}
			done, err := c.API.SkipRecord(ctx, args[0], req)
			if err != nil {
				return err
			}
			return c.Print(done, func(w io.Writer) {
				switch {
				case req.Cancel:
					fmt.Fprintf(w, "%s will not be skipped\n", done.Skip)
				case done.Restarts:
					fmt.Fprintf(w, "%s restarts, and will skip %s\n", done.Job, done.Skip)
				default:
					fmt.Fprintf(w, "%s is not running; when you run the job again, it will skip %s\n", done.Job, done.Skip)
				}
			})
		},
	}
	f := cmd.Flags()
	f.StringVar((*string)(&req.Source), "source", "", "the name of the source")
	f.StringVar(&req.Split, "split", "", "TOPIC/PARTITION or the path of a file; a partition's number or a file's name is enough if it is unique")
	f.Int64Var(req.Offset, "offset", 0, "the Kafka offset, or the line number in the file")
	f.BoolVar(&req.Cancel, "cancel", false, "withdraw this skip, if the job has not passed the record yet")
	for _, name := range []string{"source", "split", "offset"} {
		cobra.CheckErr(cmd.MarkFlagRequired(name))
	}
	return cmd
}
