package topic

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/project/browse"
)

// stamp is how times are shown.
const stamp = "2006-01-02T15:04:05.000Z07:00"

// readOptions are the flags of weir topic read.
type readOptions struct {
	follow, long bool
	from         string
	partitions   []int32
	limit        int
	format       cli.Format
}

func readCommand(w *where) *cobra.Command {
	var o readOptions
	cmd := &cobra.Command{
		Use: "read TOPIC", Aliases: []string{"consume"}, Short: "Print the records of a topic", Args: cobra.ExactArgs(1),
		Long: `Prints the committed records that a topic holds now, one per line, and exits. With --follow, it
keeps printing new records.`,
		Example: `  weir topic read orders --long                 # partition, offset, time, key and value
  weir topic read orders --follow --from end    # only new records
  weir topic read orders --from 10m -n 5`,
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, t, err := w.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			defer cl.Close()
			spans, err := o.spans(cmd.Context(), t, args[0])
			if err != nil {
				return err
			}
			r := &printer{readOptions: o, out: bufio.NewWriter(cmd.OutOrStdout())}
			err = t.Read(cmd.Context(), fetch.ReadOptions{Spans: spans, Follow: o.follow, NewPartitions: o.follow && o.partitions == nil, AfterFetch: r.out.Flush}, r.take)
			if errors.Is(err, browse.ErrPageFull) || cmd.Context().Err() != nil { // the limit or an interrupt
				err = nil
			}
			return errors.Join(err, r.out.Flush())
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&o.follow, "follow", "f", false, "keep printing new records until interrupted")
	f.BoolVarP(&o.long, "long", "l", false, "print the partition, offset, time and key before each value, separated by tabs")
	f.StringVar(&o.from, "from", "start", "where to start: start, end, an offset, a time such as 2026-12-18T15:04:05Z, or a duration before now such as 10m")
	f.Int32SliceVar(&o.partitions, "partition", nil, "read only these partitions")
	f.IntVarP(&o.limit, "limit", "n", 0, "stop after this many records; 0 means no limit")
	cli.AddFormat(cmd, &o.format)
	return cmd
}

// spans returns the offsets that --partition and --from select.
func (o *readOptions) spans(ctx context.Context, t *browse.Topic, topic string) (map[int32]fetch.Span, error) {
	spans, err := t.Spans(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range o.partitions {
		if _, ok := spans[p]; !ok {
			return nil, fmt.Errorf("--partition %d: topic %q has partitions 0 to %d", p, topic, len(spans)-1)
		}
	}
	from, err := o.offsets(ctx, t)
	if err != nil {
		return nil, err
	}
	for p, s := range spans {
		if spans[p] = (fetch.Span{From: min(max(from(p), s.From), s.To), To: s.To}); o.partitions != nil && !slices.Contains(o.partitions, p) {
			delete(spans, p)
		}
	}
	return spans, nil
}

// offsets reads --from. The function that it returns may give an offset before a partition's start or after its end.
func (o *readOptions) offsets(ctx context.Context, t *browse.Topic) (func(partition int32) int64, error) {
	switch o.from {
	case "start", "beginning", "earliest":
		return func(int32) int64 { return 0 }, nil
	case "end", "latest":
		return func(int32) int64 { return math.MaxInt64 }, nil
	}
	if n, err := strconv.ParseInt(o.from, 10, 64); err == nil && n >= 0 {
		return func(int32) int64 { return n }, nil
	}
	at, err := time.Parse(time.RFC3339, o.from)
	if err != nil {
		ago, err := duration.Parse(o.from)
		if err != nil || ago < 0 {
			return nil, fmt.Errorf("--from %q: want start, end, an offset, a time such as 2026-12-18T15:04:05Z, or a duration such as 10m", o.from)
		}
		at = time.Now().Add(-ago)
	}
	return t.OffsetsAt(ctx, at.UnixMilli())
}

// A printer prints records up to the limit.
type printer struct {
	readOptions
	out   *bufio.Writer
	shown int
}

func (r *printer) take(rec *kgo.Record) error {
	r.shown++
	if err := r.print(rec); err != nil || r.shown != r.limit {
		return err
	}
	return browse.ErrPageFull
}

// line is a record as JSON. What is no text is in base64 under another name.
type line struct {
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Time      time.Time         `json:"time"`
	Key       *string           `json:"key"`
	KeyBytes  []byte            `json:"key_base64,omitempty"`
	Value     *string           `json:"value"`
	Bytes     []byte            `json:"value_base64,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
}

func (r *printer) print(rec *kgo.Record) error {
	if r.format == "json" {
		l := line{Partition: rec.Partition, Offset: rec.Offset, Time: rec.Timestamp.UTC()}
		l.Key, l.KeyBytes = text(rec.Key)
		l.Value, l.Bytes = text(rec.Value)
		for _, h := range rec.Headers {
			if l.Headers == nil {
				l.Headers = map[string]string{}
			}
			l.Headers[h.Key] = string(h.Value)
		}
		return json.NewEncoder(r.out).Encode(l)
	}
	if r.long {
		key := "null"
		if rec.Key != nil {
			key = string(rec.Key)
		}
		fmt.Fprintf(r.out, "%d\t%d\t%s\t%s\t", rec.Partition, rec.Offset, rec.Timestamp.UTC().Format(stamp), key)
	}
	_, err := fmt.Fprintf(r.out, "%s\n", rec.Value)
	return err
}

func text(b []byte) (*string, []byte) {
	if b == nil {
		return nil, nil
	}
	if !utf8.Valid(b) {
		return nil, b
	}
	s := string(b)
	return &s, nil
}
