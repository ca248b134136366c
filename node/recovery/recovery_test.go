package recovery

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/stream"
)

// storedPacks fails each fetch with an error, or finds every pack if that is nil.
type storedPacks struct {
	Packs
	err error
}

func (s storedPacks) Fetch(context.Context, string) (string, error) { return "path", s.err }

// A job is given up only if its code is known to be out of reach. A store that is down makes the recovery fail.
func TestUnfit(t *testing.T) {
	down := errors.New("the store is down")
	linked := map[string]packs.Build{"ours": func(*stream.Graph) error { return nil }}
	for _, tt := range []struct {
		job            fsm.Job
		fetch, wantErr error
		want           string
	}{
		{job: fsm.Job{Phase: fsm.Running, Pack: "ours"}},
		{job: fsm.Job{Phase: fsm.Finished, Pack: "theirs"}},
		{job: fsm.Job{Phase: fsm.Running, PackHash: "sum"}},
		{job: fsm.Job{Phase: fsm.Running, Pack: "theirs"}, want: "its code was linked into another program"},
		{job: fsm.Job{Phase: fsm.Running, PackHash: "sum"}, fetch: down, wantErr: down},
		{
			job: fsm.Job{Phase: fsm.Running, PackHash: "sum"}, fetch: objstore.ErrNotFound,
			want: "the checkpoint store does not have its code",
		},
	} {
		r := Recoverer{Packs: storedPacks{err: tt.fetch}, Linked: linked}
		why, err := r.unfit(t.Context(), journal.Record{Pipeline: &fsm.Pipeline{Name: "p"}, Job: &tt.job})
		if got, _, _ := strings.Cut(why, ":"); got != tt.want || !errors.Is(err, tt.wantErr) {
			t.Errorf("a %s job of %s%s: got %q, %v; want %q", tt.job.Phase, tt.job.Pack, tt.job.PackHash, why, err, tt.want)
		}
	}
}
