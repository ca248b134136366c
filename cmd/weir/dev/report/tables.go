package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/weir/cli"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
)

// records counts what a read_committed consumer finds in a topic.
func (d Data) records(ctx context.Context, topic string) (n int64, err error) {
	settings, err := secret.New(d.Secrets).RevealAll(control.SettingsUnder(d.Settings, "connections.kafka.default."))
	if err != nil {
		return 0, err
	}
	opts, err := kafka.ConnectionOptions("default", settings)
	if err != nil {
		return 0, err
	}
	cl, err := kgo.NewClient(append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.KeepControlRecords())...)
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListCommittedOffsets(ctx, topic)
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", topic, err)
	}
	left := map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			left[o.Partition] = o.Offset
		}
	})
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for len(left) > 0 {
		f := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return n, fmt.Errorf("topic %s: its committed records were not read within 30s: %w", topic, ctx.Err())
		}
		for _, e := range f.Errors() {
			err = errors.Join(err, e.Err)
		}
		if err != nil {
			return n, fmt.Errorf("topic %s: %w", topic, err)
		}
		f.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				n++
			}
			if end, ok := left[r.Partition]; ok && r.Offset+1 >= end {
				delete(left, r.Partition)
			}
		})
	}
	return n, nil
}

// sayTables prints what a newcomer should see of the tables.
func (d Data) sayTables(ctx context.Context, out *cli.Progress, r devReport, path string) error {
	out.Linef("")
	for _, name := range slices.Sorted(maps.Keys(r.Tables)) {
		t := r.Tables[name]
		out.Linef("%-24s %9d rows  version %-4d %7.1f MB in %d files", name, t.Rows, t.Version, float64(t.Bytes)/1e6, t.Files)
		sample, err := d.sample(ctx, name)
		if err != nil {
			return err
		}
		out.Linef("  %s", sample)
	}
	for _, name := range slices.Sorted(maps.Keys(r.SinkTopics)) {
		out.Linef("%-24s %9d records (topic, read committed)", name, r.SinkTopics[name].Records)
	}
	out.Linef("")
	out.Linef("%.1f s from start to the last committed row; figures in %s", r.Seconds, path)
	if names := slices.Sorted(maps.Keys(r.Tables)); len(names) > 0 {
		_, at, err := d.open(ctx, names[0])
		if err != nil {
			return err
		}
		at, options, _ := strings.Cut(at, "?")
		if options != "" {
			options = "?..."
		}
		out.Linef("more: weir table show %s%s", at, options)
	}
	return nil
}

// sample returns one row of a table as JSON.
func (d Data) sample(ctx context.Context, name string) (string, error) {
	t, _, err := d.open(ctx, name)
	if err != nil {
		return "", err
	}
	for row, err := range t.Latest().Rows(ctx, deltalake.ScanOptions{BatchRows: 1, Parallelism: 1}) {
		if err != nil {
			return "", err
		}
		b, err := json.Marshal(row)
		return string(b), err
	}
	return "(no rows)", nil
}
