package driver

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// sourceAt returns the handle by which a source tells whether it has caught up.
func sourceAt(t *testing.T, epoch dataflow.Epoch, caughtUp bool) dataflow.CommitHandle {
	data, err := json.Marshal(spi.Progress{Operator: "src", CaughtUp: caughtUp})
	ok(t, err)
	return dataflow.CommitHandle{Sink: "snk", Epoch: epoch, Seq: spi.ProgressSeq, Data: data}
}

func TestARebuildReplacesTheRowsOnce(t *testing.T) {
	for name, options := range map[string][]string{
		"appends":        nil,
		"rows that wait": {"commit_interval", "1h", "partition_by", "day"},
		"upserts":        {"upsert_key", "id", "upsert_version", "at", "delta.enableChangeDataFeed", "true"},
		"mapped columns": {"delta.columnMapping.mode", "name", "upsert_key", "id", "upsert_version", "at", "delta.enableDeletionVectors", "true"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			e := env[purchase](s, 0, 1, append(options, "auto_compact", "false")...)
			rowsAre := func(when string, want []int) {
				t.Helper()
				var got []int
				for b, err := range s.snapshot().Scan(t.Context(), deltalake.ScanOptions{}) {
					ok(t, err)
					for _, id := range b.Column("id").Longs[:b.Len] {
						got = append(got, int(id))
					}
				}
				if slices.Sort(got); !slices.Equal(got, want) {
					t.Fatalf("%s, the table has the ids %v, want %v", when, got, want)
				}
			}
			w := s.writer(e, nil)
			write(s, w, purchases(100, 105)...)
			p, err := prepareErr(w, 3, true)
			ok(t, err)
			s.commit(s.committer(e), 3, handles(0, 3, p))
			old := s.snapshot()

			plain := e.Connector
			e.Connector = *StartReplacing(plain, 4)
			restart := func(restored dataflow.Epoch) spi.Committer {
				c := s.committer(e)
				ok(t, c.Check(t.Context(), restored))
				return c
			}
			w = s.writer(e, nil)
			epoch := func(n dataflow.Epoch, caughtUp bool, from, to int) []dataflow.CommitHandle {
				write(s, w, purchases(from, to)...)
				p, err := prepareErr(w, n, n > 6)
				ok(t, err)
				return append(handles(0, n, p), sourceAt(t, n, caughtUp))
			}
			first := epoch(5, false, 0, 4)
			s.commit(restart(4), 5, first)
			s.commit(restart(5), 5, first)
			rowsAre("before the source has caught up", upTo(100, 105))

			second := epoch(6, true, 4, 7)
			s.commit(restart(5), 6, second)
			s.commit(restart(6), 6, second)
			rowsAre("after the source has caught up", upTo(0, 7))
			if now := s.snapshot(); now.Version() != old.Version()+1 || now.Metadata().ID != old.Metadata().ID {
				t.Errorf("version %d of table %s became version %d of table %s", old.Version(), old.Metadata().ID, now.Version(), now.Metadata().ID)
			}
			testenv.Eventually(t, "the staging log is deleted", func() bool {
				return must(filepath.Glob(filepath.Join(s.folder, "gold/t", rebuildsDir, "*/*/*"))) == nil
			})

			s.commit(restart(6), 7, epoch(7, false, 7, 8)) // a new attempt has to catch up again
			e.Connector = plain
			s.commit(restart(7), 8, epoch(8, true, 8, 9))
			rowsAre("later", upTo(0, 9))
		})
	}
}

func TestARebuildOfAnAppendOnlyTableIsRefused(t *testing.T) {
	s := newStage(t)
	e := env[purchase](s, 0, 1, "delta.appendOnly", "true")
	ok(t, CheckReplacing(t.Context(), s.sink().Store, e)) // there is no table yet
	s.writer(e, nil)
	expect(t, CheckReplacing(t.Context(), s.sink().Store, e), "delta.appendOnly is true")
}
