package topic

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
)

// description is what describe prints.
type description api.Topic

func describeCommand(w *where) *cobra.Command {
	var format cli.Format
	cmd := &cobra.Command{
		Use: "describe TOPIC", Short: "Show the partitions, offsets and settings of a topic", Args: cobra.ExactArgs(1),
		Long: `Shows each partition's leader, its start, end and committed offsets and the time of its newest
record, followed by the topic's settings.`,
		Example: `  weir topic describe orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, t, err := w.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			defer cl.Close()
			d, err := t.Describe(cmd.Context())
			if err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), d, description(d).table)
		},
	}
	cli.AddFormat(cmd, &format)
	return cmd
}

func (d description) table(w io.Writer) {
	fmt.Fprintln(w, "PARTITION\tLEADER\tSTART\tEND\tCOMMITTED\tNEWEST")
	for _, p := range d.Partitions {
		newest := "-"
		if p.Newest != nil {
			newest = p.Newest.Format(stamp)
		}
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%d\t%s\n", p.Partition, p.Leader, p.Start, p.End, p.Committed, newest)
	}
	for _, k := range slices.Sorted(maps.Keys(d.Config)) {
		fmt.Fprintf(w, "%s=%s\n", k, d.Config[k])
	}
}
