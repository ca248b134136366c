package driver

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

func idSink(t *testing.T, dir string, options ...filesdecl.SinkOption) *sinkJob {
	return newSinkJob(t, filesdecl.Sink(dir, "raw", append(options, filesdecl.TextColumn("id"))...)).start(1)
}

func wantPublished(t *testing.T, dir, want string) {
	t.Helper()
	var got []string
	for _, name := range filesIn(t, dir) {
		if strings.HasPrefix(name, pendingFolder) {
			t.Fatalf("%s was left behind", name)
		}
		got = append(got, strings.Fields(must(readFile(local{}, dir+"/"+name)))...)
	}
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		t.Errorf("published %q, want %s", got, want)
	}
}

// A job that starts from scratch publishes the rows of complete checkpoints in their format, and no others.
func TestAbandonedSpool(t *testing.T) {
	for complete, want := range []string{"", "1", "1 2"} {
		dir := t.TempDir()
		j := idSink(t, dir, filesdecl.RollInterval(time.Hour))
		for id := range int64(3) {
			send(j, 0, visitRow{ID: id + 1})
			j.checkpoint(false)
		}
		j.to, j.abandoned, j.states = filesdecl.Sink(dir, "parquet"), dataflow.Epoch(complete), nil
		check(t, j.start(2).prepare(false))
		j.handles, j.states = nil, nil // the attempt fails before its first checkpoint
		j.start(1).checkpoint(false)
		wantPublished(t, dir, want)
	}
}

// Released versions wrote no seals. The last segment may be torn.
func TestAbandonedSpoolWithoutSeals(t *testing.T) {
	dir := t.TempDir()
	j := idSink(t, dir)
	lines := column.NewBatch(lineSchema)
	lines.Columns[0].AppendString("41\n")
	lines.Len = 1
	var s spool
	defer s.reset()
	must(s.append(entryHead{partition: partition{Prefix: "part", End: dataflow.MaxTime}}, record.All(lines)))
	entry := make([]byte, s.size)
	must(s.file.ReadAt(entry, 0))
	put(t, dir+"/.pending/pipe~op~3~1~abc.spool-0", string(entry))
	put(t, dir+"/.pending/pipe~op~3~1~abc.spool-1", string(entry[:20]))
	text := j.to
	j.to = filesdecl.Sink(dir, "parquet")
	if err := j.start(1).prepare(false); !errors.Is(err, spi.ErrStop) {
		t.Errorf("lines as Parquet: %v", err)
	}
	j.to = text
	j.start(2).checkpoint(false)
	wantPublished(t, dir, "41")
}

// A period ends with the watermark, also if no later row reaches the sink.
func TestWatermarkClosesPeriod(t *testing.T) {
	dir, at := t.TempDir(), time.Date(2026, 5, 4, 9, 30, 0, 0, time.UTC)
	j := idSink(t, dir, filesdecl.RollInterval(time.Hour), filesdecl.Folder("%H"), filesdecl.TimeColumn("at"),
		filesdecl.SuccessFile("_SUCCESS", 0))
	send(j, 0, visitRow{ID: 5, At: at})
	for _, later := range []time.Duration{time.Minute, time.Hour} {
		watermark := at.Add(later).UnixMicro()
		j.writers[0].(spi.Flusher).BeforePrepare(spi.FlushNone, watermark)
		j.checkpoint(false, watermark)
		if _, err := os.Stat(dir + "/09/_SUCCESS"); (err == nil) != (later == time.Hour) {
			t.Errorf("the success file after %v: %v", later, err)
		}
	}
	wantPublished(t, dir, "5")
}

// A collectedDisk has a consumer that takes each file at once, and loses the answers to renames.
type collectedDisk struct {
	disk
	answer error
}

func (d collectedDisk) Rename(from, _ string) error { return cmp.Or(d.Remove(from), d.answer) }

func TestCollectedFiles(t *testing.T) {
	for _, answer := range []error{fs.ErrNotExist, errors.New("connection reset")} {
		dir := t.TempDir()
		j := idSink(t, dir)
		send(j, 0, visitRow{ID: 1})
		check(t, j.prepare(false))
		j.committer.(committer).cfg.disk = collectedDisk{local{}, answer}
		handles := j.handles
		if j.commit() != nil {
			j.handles = handles
			check(t, j.commit())
		}
		// After a restart the file may also be lost. That stops the job once.
		j.start(1).handles = handles
		if err := j.commit(); !errors.Is(err, spi.ErrStop) {
			t.Errorf("the commit after a restart: %v", err)
		}
		j.handles = handles
		send(j.start(1), 0, visitRow{ID: 2})
		j.checkpoint(false)
		wantPublished(t, dir, "2")
	}
}
