package topic

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/cmd/weir/cli"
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
			r := &reader{cl: cl, adm: kadm.NewClient(cl), topic: args[0], readOptions: o, out: bufio.NewWriter(cmd.OutOrStdout())}
			r.each = r.print
			if err := r.begin(cmd.Context(), t); err != nil {
				return err
			}
			return errors.Join(r.run(cmd.Context()), r.out.Flush())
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

// Values calls each for the value of every committed record that a topic holds now.
func Values(ctx context.Context, brokers, topic string, each func(value []byte) error) error {
	w := &where{brokers: brokers}
	cl, t, err := w.open(ctx, topic)
	if err != nil {
		return err
	}
	defer cl.Close()
	r := &reader{cl: cl, adm: kadm.NewClient(cl), topic: topic, readOptions: readOptions{from: "start"}, out: bufio.NewWriter(io.Discard)}
	r.each = func(rec *kgo.Record) error { return each(rec.Value) }
	if err := r.begin(ctx, t); err != nil {
		return err
	}
	return r.run(ctx)
}

// A reader reads the partitions of a topic by requests of its own: so it knows how far
// it is, where records that are not shown stand last as well.
type reader struct {
	readOptions
	cl     *kgo.Client
	adm    *kadm.Client
	topic  string
	each   func(*kgo.Record) error // what is done with a record
	out    *bufio.Writer
	shown  int
	leader map[int32]int32
	next   map[int32]int64
	end    map[int32]int64 // where a partition ends, unless it is followed
}

// begin finds out where each partition begins and ends.
func (r *reader) begin(ctx context.Context, t kadm.TopicDetail) error {
	for _, p := range r.partitions {
		if !slices.Contains(t.Partitions.Numbers(), p) {
			return fmt.Errorf("--partition %d: topic %q has partitions 0 to %d", p, r.topic, len(t.Partitions)-1)
		}
	}
	from, err := r.offsets(ctx)
	if err != nil {
		return err
	}
	ends, err := r.adm.ListCommittedOffsets(ctx, r.topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return fmt.Errorf("topic %q: %w", r.topic, err)
	}
	r.next, r.end = map[int32]int64{}, map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if r.partitions == nil || slices.Contains(r.partitions, end.Partition) {
			r.next[end.Partition], r.end[end.Partition] = from(end), end.Offset
		}
	})
	r.lead(t)
	return nil
}

func (r *reader) lead(t kadm.TopicDetail) {
	r.leader = map[int32]int32{}
	for _, p := range t.Partitions {
		r.leader[p.Partition] = p.Leader
		if _, known := r.next[p.Partition]; !known && r.follow && r.partitions == nil {
			r.next[p.Partition] = 0 // it was added meanwhile
		}
	}
}

// offsets reads --from: what it returns says where a partition begins whose end is given.
func (r *reader) offsets(ctx context.Context) (func(end kadm.ListedOffset) int64, error) {
	starts, err := r.adm.ListStartOffsets(ctx, r.topic)
	if err = errors.Join(err, starts.Error()); err != nil {
		return nil, fmt.Errorf("topic %q: %w", r.topic, err)
	}
	start := func(end kadm.ListedOffset) int64 { o, _ := starts.Lookup(r.topic, end.Partition); return o.Offset }
	switch r.from {
	case "start", "beginning", "earliest":
		return start, nil
	case "end", "latest":
		return func(end kadm.ListedOffset) int64 { return end.Offset }, nil
	}
	if n, err := strconv.ParseInt(r.from, 10, 64); err == nil && n >= 0 {
		return func(end kadm.ListedOffset) int64 { return min(max(n, start(end)), end.Offset) }, nil
	}
	at, err := time.Parse(time.RFC3339, r.from)
	if err != nil {
		ago, err := time.ParseDuration(r.from)
		if err != nil || ago < 0 {
			return nil, fmt.Errorf("--from %q: want start, end, an offset, a time such as 2026-12-18T15:04:05Z, or a duration such as 10m", r.from)
		}
		at = time.Now().Add(-ago)
	}
	after, err := r.adm.ListOffsetsAfterMilli(ctx, at.UnixMilli(), r.topic)
	if err = errors.Join(err, after.Error()); err != nil {
		return nil, fmt.Errorf("topic %q: %w", r.topic, err)
	}
	return func(end kadm.ListedOffset) int64 {
		if o, ok := after.Lookup(r.topic, end.Partition); ok && o.Offset >= 0 {
			return min(o.Offset, end.Offset)
		}
		return end.Offset
	}, nil
}

// run prints records until the end, the limit or an interrupt.
func (r *reader) run(ctx context.Context) error {
	const look = 5 * time.Second // for partitions that are added
	looked := time.Now()
	for ctx.Err() == nil {
		todo := map[int32][]int32{} // by leader
		for p, next := range r.next {
			if r.follow || next < r.end[p] {
				todo[r.leader[p]] = append(todo[r.leader[p]], p)
			}
		}
		if len(todo) == 0 {
			return nil
		}
		moved, err := r.round(ctx, todo)
		if err != nil || r.limit > 0 && r.shown >= r.limit {
			return err
		}
		if err := r.out.Flush(); err != nil {
			return err
		}
		if moved || time.Since(looked) > look {
			looked = time.Now()
			all, err := r.adm.ListTopics(ctx, r.topic)
			if err == nil && all[r.topic].Err == nil {
				r.lead(all[r.topic])
			} else if errors.Is(all[r.topic].Err, kerr.UnknownTopicOrPartition) {
				return fmt.Errorf("topic %q was deleted", r.topic)
			}
		}
	}
	return nil
}

// round asks all leaders once. moved tells that a partition may have another one.
func (r *reader) round(ctx context.Context, todo map[int32][]int32) (moved bool, err error) {
	var wg sync.WaitGroup
	answers := make(chan *kmsg.FetchResponse, len(todo))
	for leader, parts := range todo {
		wg.Go(func() {
			resp, err := r.request(parts).RequestWith(ctx, r.cl.Broker(int(leader)))
			if err != nil {
				resp = nil
			}
			answers <- resp
		})
	}
	wg.Wait()
	close(answers)
	for resp := range answers {
		if resp == nil {
			moved = true
			select { // the broker is away: it is asked again, not all the time
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
			}
			continue
		}
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				again, err := r.take(&t.Partitions[i])
				if err != nil {
					return false, err
				}
				moved = moved || again
			}
		}
	}
	return moved, nil
}

func (r *reader) request(parts []int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.IsolationLevel, req.SessionEpoch = 500, 1, 50<<20, 1, -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic = r.topic
	slices.Sort(parts)
	for _, p := range parts {
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = p, r.next[p], 1<<20
		t.Partitions = append(t.Partitions, rp)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// take prints what came of a partition.
func (r *reader) take(p *kmsg.FetchResponseTopicPartition) (again bool, err error) {
	switch err := kerr.ErrorForCode(p.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange): // deleted meanwhile: go on with what is left
		r.next[p.Partition] = max(p.LogStartOffset, r.next[p.Partition]+1)
		return true, nil
	case kerr.IsRetriable(err):
		return true, nil
	case err != nil:
		return false, fmt.Errorf("topic %q partition %d: %w", r.topic, p.Partition, err)
	}
	opts := kgo.ProcessFetchPartitionOpts{Offset: r.next[p.Partition], IsolationLevel: kgo.ReadCommitted(), Topic: r.topic, Partition: p.Partition}
	got, next := kgo.ProcessFetchPartition(opts, p, kgo.DefaultDecompressor(), nil)
	if got.Err != nil {
		return false, fmt.Errorf("topic %q partition %d: %w", r.topic, p.Partition, got.Err)
	}
	for _, rec := range got.Records {
		if !r.follow && rec.Offset >= r.end[p.Partition] || r.limit > 0 && r.shown >= r.limit {
			break
		}
		r.shown++
		if err := r.each(rec); err != nil {
			return false, err
		}
	}
	r.next[p.Partition] = max(next, r.next[p.Partition])
	return false, nil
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

func (r *reader) print(rec *kgo.Record) error {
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
