package access

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// lookupJob is a job manager with one SQL job, which looks rows up in a table.
type lookupJob struct {
	lookedUp string
	packErr  error
}

func (lookupJob) Live(dataflow.Pipeline) *fsm.Job { return nil }
func (lookupJob) IsPlanned(*dataflow.Graph) bool  { return true }

func (lookupJob) Job(string) (info jobmanager.Info, _ error) {
	info.Pipeline, info.Pack = "shop", "sum"
	return info, nil
}

func (l lookupJob) Fetch(context.Context, string) (string, error) { return "path", l.packErr }

func (l lookupJob) Endpoints(string, map[string]string) (Endpoints, error) {
	return Endpoints{LookedUp: []spec.Dataset{{Kind: spec.LakeTable, Name: l.lookedUp}}}, nil
}

// The data in a job is shown only to those who are known to have the right to read its inputs.
func TestMayInspect(t *testing.T) {
	ctx, lake := t.Context(), t.TempDir()
	names, err := catalog.Open(ctx, lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(
		names.Create(ctx, catalog.Entry{Database: "hr"}),
		names.ChangeRights(ctx, catalog.Person{Name: "root", Admin: true}, "hr", func(g *catalog.Grants) {
			g.Grant([]string{"bob"}, catalog.AllRights)
		}),
	)
	if err != nil {
		t.Fatal(err)
	}
	gone := errors.New("the pack is gone")
	for _, tt := range []struct {
		user string
		job  lookupJob
		want string
	}{
		{"anna", lookupJob{lookedUp: "open.people"}, "<nil>"},
		{"anna", lookupJob{lookedUp: "hr.people"}, "job shop has data from hr.people: anna has no right to select"},
		{"anna", lookupJob{packErr: gone}, "the lookup tables of job shop are unknown"},
		{"bob", lookupJob{lookedUp: "hr.people"}, "<nil>"},
	} {
		g := NewGuard(Options{Lake: lake, Secrets: secret.New(""), Connectors: noConnectors, Jobs: tt.job, Plans: tt.job})
		err := g.MayInspect(token.WithCaller(ctx, token.Caller{Name: tt.user, Role: token.Viewer}), "shop")
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s, %+v: got %v, want %s", tt.user, tt.job, err, tt.want)
		}
	}
}

func noConnectors() *spec.Registry { return spec.NewRegistry() }
