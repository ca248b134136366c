package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the source that writes archives. It is a source so that a job places it, restarts it and shows its lag.
// It emits no rows, and its positions are in the archives.

// SpecWithArchives is Spec for a source that also reads the archives of its topics, in a lake in one of the stores.
func SpecWithArchives(stores objstore.Openers) spec.Spec {
	s := Spec()
	s.Source.Driver = Source{Archives: tablestore.NewOpener(stores)}
	return s
}

// ArchiveSpec describes the source that writes archives.
func ArchiveSpec(stores objstore.Openers) spec.Spec {
	return spec.Spec{Name: archive.Kind, Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: "topics into their archives, and emits no rows", Options: archiveOptions,
			ExactlyOnce: true, Guarantee: "each commit of an archive has its offsets",
		},
		Driver: Archiver{Stores: tablestore.NewOpener(stores)}, Replayable: true, Records: true,
	}}
}

var archiveOptions = []spec.Option{
	{Name: "topic", Stored: "topics", Type: spec.List, Required: true, Dataset: spec.Topic,
		Doc: "A topic or a list of topics."},
	option.Connection,
	{Name: "retention", Type: spec.List,
		Doc: "For how long records are kept, such as `[orders=365d]`. Those of other topics are kept forever."},
	{Name: "commit_interval", Type: spec.Duration, Default: "1m", Doc: "How long records may wait for their commit."},
}

// Archiver is the spi.SourceDriver of archive.Kind.
type Archiver struct {
	Stores tablestore.Opener
	Clock  clock.Clock // nil: the wall clock
}

// read returns an archiver for each topic, without its surroundings.
func (Archiver) read(c dataflow.Connector, settings map[string]string) ([]*topicArchiver, error) {
	const who = archive.Kind + " source"
	o, err := option.Read(who, archiveOptions, c.Options, nil)
	if err != nil {
		return nil, err
	}
	if settings["lake.root"] == "" {
		return nil, fmt.Errorf("%s: archives are kept in the lake, and there is none: start the cluster with --lake", who)
	}
	var all []*topicArchiver
	topics := o.List("topics")
	for _, topic := range topics {
		source := dataflow.Connector{Format: "raw", Options: map[string]string{
			"topics": topic, spec.ConnectionOption: o.Text(spec.ConnectionOption), "commit_offsets": "false",
			"isolation.level": "read_committed", "auto.offset.reset": "none", "buffer_bytes": "8MiB",
		}}
		if err := cmp.Or(checkTopic(topic), Source{}.Check(source, settings)); err != nil {
			return nil, err
		}
		all = append(all, &topicArchiver{topic: topic, source: source, interval: o.Span("commit_interval")})
	}
	for _, entry := range o.List("retention") {
		topic, text, _ := strings.Cut(entry, "=")
		retention, err := duration.Parse(text)
		i := slices.Index(topics, topic)
		if err != nil || retention <= 0 || i < 0 {
			return nil, fmt.Errorf("%s: the retention %q is not one of its topics with a duration, as in orders=365d",
				who, entry)
		}
		all[i].retention = retention
	}
	return all, nil
}

// Check implements spi.SourceDriver.
func (a Archiver) Check(c dataflow.Connector, settings map[string]string) error {
	_, err := a.read(c, settings)
	return err
}

// Open implements spi.SourceDriver.
func (a Archiver) Open(
	ctx context.Context, env spi.Env, _ []dataflow.SplitState, _ spi.SourceRunner,
) (spi.Reader, error) {
	topics, err := a.read(env.Connector, env.Settings)
	if err != nil {
		return nil, err
	}
	r := &archiveReader{topics: topics}
	ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	for _, t := range topics {
		t.env, t.stores, t.clock = env, a.Stores, cmp.Or(a.Clock, clock.Wall())
		t.lag.Store(-1)
		r.wg.Go(func() {
			if err := t.run(ctx); ctx.Err() == nil {
				r.failure.Store(&err)
				env.Wake()
			}
		})
	}
	return r, nil
}

// An archiveReader is the spi.Reader of one subtask of an Archiver.
type archiveReader struct {
	topics  []*topicArchiver
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	failure atomic.Pointer[error]
}

const (
	archiveRetry = 2 * time.Second
	// archivePatience is for how long a topic is retried before its error fails the job, and so interrupts the others.
	archivePatience = 5 * time.Minute
)

// run archives the topic until ctx ends, or until it has failed for too long.
func (t *topicArchiver) run(ctx context.Context) error {
	for failingSince := time.Duration(-1); ; {
		healthy, err := t.archive(ctx)
		now := t.clock.Monotonic()
		overtaken := errors.Is(err, archive.ErrOvertaken)
		if failingSince < 0 || healthy || overtaken {
			failingSince = now
		}
		if ctx.Err() != nil || now-failingSince >= archivePatience {
			return err
		}
		if !overtaken {
			t.env.Log.Warn("kafka archive: writing failed, and is retried", "topic", t.topic, "error", err)
			t.report(err)
		}
		if err := clock.Sleep(ctx, t.clock, archiveRetry); err != nil {
			return err
		}
	}
}

func (t *topicArchiver) report(err error) { t.env.Requests.Report("the archive of "+t.topic, err) }

// Poll returns only the error of a topic.
func (r *archiveReader) Poll(spi.Batch, int, *[]spi.Rejected) (split, n int, err error) {
	return 0, 0, *cmp.Or(r.failure.Load(), new(error))
}

// Lag returns how many offsets are not in the archives yet.
func (r *archiveReader) Lag() (sum int64) {
	for _, t := range r.topics {
		lag := t.lag.Load()
		if lag < 0 {
			return -1
		}
		sum += lag
	}
	return sum
}

// Splits returns one split, so that the engine polls the reader.
func (*archiveReader) Splits() (ids []string, version int) { return []string{archive.Kind}, 1 }

// Ended returns false.
func (*archiveReader) Ended() bool { return false }

// Snapshot returns no positions.
func (*archiveReader) Snapshot() []dataflow.SplitState { return nil }

// Completed does nothing.
func (*archiveReader) Completed(dataflow.Epoch, []dataflow.SplitState) {}

// NeedsCheckpoint implements spi.Idler. A job without checkpoints would be shown as one without new input.
func (r *archiveReader) NeedsCheckpoint() bool { return r.Lag() > 0 }

// Close drops the records that were not committed.
func (r *archiveReader) Close() error {
	r.cancel()
	r.wg.Wait()
	return nil
}
