package catalog

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// Files of a dropped table stay for a while and go then, in a folder as in an object store. What
// others put beside them stays.
func TestEmptyTrash(t *testing.T) {
	now := clock.NewFake(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC))
	for _, lake := range []string{t.TempDir(), ""} {
		c, err := Open(t.Context(), lake, now)
		if lake == "" {
			c, err = &Catalog{store: tablestore.Adapt(objstore.NewMem(nil), objstore.Backoff{}), clock: now}, nil
		}
		if err != nil {
			t.Fatal(err)
		}
		put := func(path string) {
			if err := c.store.Put(t.Context(), path, []byte("{}")); err != nil {
				t.Fatal(err)
			}
		}
		left := func() string {
			var all []string
			for info := range c.store.List(t.Context(), trash, "") {
				table, _, _ := strings.Cut(strings.TrimPrefix(info.Path, trash), "/")
				all = append(all, table[strings.LastIndexByte(table, '.')+1:])
			}
			return strings.Join(all, " ")
		}
		put("_trash/notes/mine")
		for _, name := range []string{"old", "young"} {
			put("s/" + name + "/_delta_log/00000000000000000000.json")
			if err := c.Drop(t.Context(), "s", name, true); err != nil {
				t.Fatal(err)
			}
			now.Advance(24 * time.Hour)
		}
		for _, tt := range []struct {
			keep time.Duration
			want string
		}{{72 * time.Hour, "old young notes"}, {36 * time.Hour, "young notes"}} {
			if err := c.EmptyTrash(t.Context(), tt.keep); err != nil || left() != tt.want {
				t.Errorf("kept for %v: %s are left, %v", tt.keep, left(), err)
			}
		}
	}
}
