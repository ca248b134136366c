package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/jobmem"
)

func withMemoryLimit(t *testing.T, limit int64) context.Context {
	account := jobmem.NewPool(jobmem.Limits{Process: limit}, "").Open(func(error) {})
	return jobmem.NewContext(t.Context(), account.Operator("snk", 0))
}

// A sink closes the files of its partitions early when memory is short, and only then.
func TestWritesUnderMemoryPressure(t *testing.T) {
	t.Parallel()
	const partitions = 5
	rows := purchases(0, 4000)
	for i := range rows {
		rows[i].User = fmt.Sprint(i, strings.Repeat("x", 4<<10))
	}
	for limit, early := range map[int64]bool{1 << 20: true, 1 << 30: false} {
		s, ctx := newStage(t), withMemoryLimit(t, limit)
		e := env[purchase](s, 0, 1, "partition_by", "day", "compression", "none", "auto_compact", "false")
		w, err := s.sink().OpenWriter(ctx, e, nil)
		if err != nil {
			t.Fatal(err)
		}
		for some := range slices.Chunk(rows, 500) {
			write(s, w, some...)
		}
		h, _ := s.prepare(w, 0, 1)
		s.commit(s.committer(e), 1, h)
		if files := s.snapshot().NumFiles(); files > partitions != early || !slices.Equal(s.ids(), upTo(0, len(rows))) {
			t.Errorf("limit %d: %d rows in %d files", limit, len(s.ids()), files)
		}
		if err := w.Close(); err != nil || jobmem.FromContext(ctx).Bytes() != 0 {
			t.Errorf("%d bytes are still counted, error %v", jobmem.FromContext(ctx).Bytes(), err)
		}
	}
}

// A merge that does not fit fails, and can be repeated with a higher limit.
func TestMergeIsCounted(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	e := env[purchase](s, 0, 1, "upsert_version", "at", "upsert_key", "id")
	w, c := s.writer(e, nil), s.committer(e)
	write(s, w, purchases(0, 1000)...)
	h, _ := s.prepare(w, 0, 1)
	if _, err := c.Commit(withMemoryLimit(t, 64<<10), 1, h); !errors.As(err, new(*jobmem.ExceededError)) {
		t.Errorf("got %v", err)
	}
	ctx := withMemoryLimit(t, 1<<20)
	if _, err := c.Commit(ctx, 1, h); err != nil || len(s.ids()) != 1000 || jobmem.FromContext(ctx).Bytes() != 0 {
		t.Errorf("%d rows, error %v", len(s.ids()), err)
	}
}
