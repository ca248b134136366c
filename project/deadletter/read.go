package deadletter

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/stream"
)

// A failingOver is a definition whose dead-letter queue can have failover sinks.
type failingOver interface {
	ErrorsFailover(params map[string]string) ([]stream.Sink, error)
}

// readSinks reads the queue's sink and its failover sinks. A letter and its mark may be in different ones, so each
// must be read, unless it was never written.
func (q *Queue) readSinks(ctx context.Context, each func(flowjob.Refusal) error) error {
	first, err := q.sink()
	var others []stream.Sink
	if f, ok := q.flow.(failingOver); ok && err == nil {
		others, err = f.ErrorsFailover(q.params)
	}
	if err != nil {
		return err
	}
	var absent []error
	for i, from := range append([]stream.Sink{first}, others...) {
		err := q.read(ctx, from, each)
		switch {
		case errors.As(err, new(unwritten)):
			absent = append(absent, err)
		case i > 0 && errors.As(err, new(unreadable)):
			q.cluster.Warn("dead letters in the failover sink %s are left out: %v", from.Kind, err)
		case err != nil:
			return err
		}
	}
	if len(absent) > len(others) {
		return absent[0]
	}
	return nil
}

// An unwritten says that the folder or the table of a sink does not exist.
type unwritten struct{ error }

func (e unwritten) Unwrap() error { return e.error }

// An unreadable says that there is no reader for what a sink writes.
type unreadable struct{ error }

// read calls each for the letters and marks that a sink has written.
func (q *Queue) read(ctx context.Context, from stream.Sink, each func(flowjob.Refusal) error) error {
	c := q.cluster
	decode := func(line []byte) error {
		var r flowjob.Refusal
		if err := json.Unmarshal(line, &r); err != nil || r.Step == "" {
			return fmt.Errorf("the dead-letter queue holds %.80q, which is not a dead letter", line)
		}
		return each(r)
	}
	switch from.Kind {
	case files.Kind:
		for _, name := range []string{"folder", "partition_by", "file_prefix", "file_suffix", "compression"} {
			if from.Options[name] != "" {
				return unreadable{fmt.Errorf("weir errors cannot read dead letters that were written with %s: use a plain folder, a topic or a table", name)}
			}
		}
		if strings.Contains(from.Options["path"], "://") || cmp.Or(from.Format, "json") != "json" {
			return unreadable{errors.New("weir errors reads files of dead letters only as JSON in a local folder: use such a folder, a topic or a table")}
		}
		return readFolder(from.Options["path"], decode)
	case kafka.Kind:
		cl, err := c.Kafka(ctx, cmp.Or(from.Options["connection"], "default"), from.Options["topic"])
		if err != nil {
			return err
		}
		defer cl.Close()
		ledger, err := c.Erasures(ctx)
		if err != nil {
			return err
		}
		topic := from.Options["topic"]
		erased := ledger.ErasedLetters(lineage.Parse("topic:" + topic + "@" + from.Options["connection"]).String())
		return readTopic(ctx, cl, topic, func(rec *kgo.Record) error {
			if erased(erasure.Position{Split: fmt.Sprint(topic, "/", rec.Partition), Offset: rec.Offset}, rec.Value) {
				return nil
			}
			return decode(rec.Value)
		})
	case delta.Kind:
		t, err := c.Table(ctx, from.Options["path"])
		if errors.Is(err, deltalake.ErrNotFound) {
			return unwritten{err}
		}
		if err != nil {
			return err
		}
		s := t.Latest()
		q.marks.tables = append(q.marks.tables, s)
		return readTable(ctx, s, each)
	}
	return unreadable{fmt.Errorf("weir errors cannot read dead letters from the %s sink: "+
		"name another sink, such as errors: {files: {path: refused}}", from.Kind)}
}

func readFolder(folder string, each func([]byte) error) error {
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		return unwritten{fmt.Errorf("there is no folder %s here: there are no dead letters yet, "+
			"or the job runs on another machine or in another folder", folder)}
	}
	names, err := filepath.Glob(filepath.Join(folder, "part-*.jsonl"))
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := readFile(name, each); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func readFile(name string, each func([]byte) error) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, math.MaxInt)
	for lines.Scan() {
		if err := each(lines.Bytes()); err != nil {
			return err
		}
	}
	return lines.Err()
}

func readTopic(ctx context.Context, cl *kgo.Client, name string, each func(*kgo.Record) error) error {
	t, err := fetch.Open(ctx, cl, name)
	if errors.As(err, new(*fetch.MissingError)) {
		return api.Wrap(api.NotFound, err)
	}
	if err != nil {
		return err
	}
	spans, err := t.Spans(ctx)
	if err != nil {
		return err
	}
	return t.Read(ctx, fetch.ReadOptions{Spans: spans}, each)
}

func readTable(ctx context.Context, s *deltalake.Snapshot, each func(flowjob.Refusal) error) error {
	for b, err := range s.Scan(ctx, deltalake.ScanOptions{}) {
		if err != nil {
			return err
		}
		for i := range b.Len {
			value := func(name string) column.Scalar {
				if v := b.Column(name); v != nil {
					return column.ScalarAt(v, i)
				}
				return column.Scalar{}
			}
			r := flowjob.Refusal{Step: value("step").Str, Reason: value("reason").Str, Record: value("record").Str, Source: value("source").Str, Split: value("split").Str, Offset: value("offset").Int, ID: value("id").Str}
			if at := value("time"); at.Kind != column.NullScalar {
				r.Time = time.UnixMicro(at.Int).UTC()
			}
			r.Stack, r.Change = value("stack").Str, value("change").Str
			if key := value("key"); key.Kind != column.NullScalar {
				r.Key = &key.Str
			}
			if input := value("input"); input.Kind != column.NullScalar {
				r.Input = &input.Int
			}
			if err := each(r); err != nil {
				return err
			}
		}
	}
	return nil
}
