package topic

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/cmd/weir/cli"
)

// description is what describe prints.
type description struct {
	Topic      string            `json:"topic"`
	Config     map[string]string `json:"config"` // what is set for this topic
	Partitions []partition       `json:"partitions"`
}

type partition struct {
	Partition int32      `json:"partition"`
	Leader    int32      `json:"leader"`
	Start     int64      `json:"start"`
	End       int64      `json:"end"`
	Committed int64      `json:"committed"` // behind it a transaction is open
	Newest    *time.Time `json:"newest,omitempty"`
}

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
			d, err := describe(cmd, kadm.NewClient(cl), t)
			if err != nil {
				return fmt.Errorf("topic %q: %w", args[0], err)
			}
			return format.Print(cmd.OutOrStdout(), d, d.table)
		},
	}
	cli.AddFormat(cmd, &format)
	return cmd
}

func describe(cmd *cobra.Command, adm *kadm.Client, t kadm.TopicDetail) (*description, error) {
	ctx := cmd.Context()
	starts, err1 := adm.ListStartOffsets(ctx, t.Topic)
	ends, err2 := adm.ListEndOffsets(ctx, t.Topic)
	stable, err3 := adm.ListCommittedOffsets(ctx, t.Topic)
	configs, err4 := adm.DescribeTopicConfigs(ctx, t.Topic)
	if err := errors.Join(err1, err2, err3, err4, starts.Error(), ends.Error(), stable.Error()); err != nil {
		return nil, err
	}
	newest, _ := adm.ListMaxTimestampOffsets(ctx, t.Topic) // brokers before 3.0 cannot say
	d := &description{Topic: t.Topic, Config: map[string]string{}}
	for _, r := range configs {
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				d.Config[c.Key] = c.MaybeValue()
			}
		}
	}
	for _, p := range t.Partitions.Sorted() {
		start, _ := starts.Lookup(t.Topic, p.Partition)
		end, _ := ends.Lookup(t.Topic, p.Partition)
		committed, _ := stable.Lookup(t.Topic, p.Partition)
		row := partition{Partition: p.Partition, Leader: p.Leader, Start: start.Offset, End: end.Offset, Committed: committed.Offset}
		if at, ok := newest.Lookup(t.Topic, p.Partition); ok && at.Err == nil && at.Offset >= 0 {
			when := time.UnixMilli(at.Timestamp).UTC()
			row.Newest = &when
		}
		d.Partitions = append(d.Partitions, row)
	}
	return d, nil
}

func (d *description) table(w io.Writer) {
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
