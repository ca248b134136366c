package web

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
)

// storedAudit returns the lake's audit log, with an entry on each line.
func (c *console) storedAudit() string {
	page, err := c.Audit.Search(c.t.Context(), audit.Query{}, shownChanges)
	noError(c.t, err)
	var text strings.Builder
	for _, e := range page.Entries {
		fmt.Fprintln(&text, e.Who, e.What, e.With, e.Status)
	}
	return text.String()
}

// The route shows the entries of every process once. The lake has no values, and damage to it does not fail the route.
func TestOneAuditLog(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	other := audit.New(c.lake, clock.Wall(), slog.Default())
	other.Record(audit.Actor{Who: "anna"}, catalog.Event{Action: "drop", On: catalog.OnTable("s", "t")})
	other.Close()
	two := api.SQLRequest{Statement: "select 'walnut'; select 7"}
	wantCode(t, "two statements", errorOf(c.operator.RunSQL(ctx, two)), api.InvalidRequest)
	c.wantAudited("operator POST /sql map[statement:select '…' ; select …]")
	wantCode(t, "no job", errorOf(c.operator.GetState(ctx, "j", api.StateRequest{Key: new("walnut")})), api.NotFound)
	c.wantAudited("operator POST /jobs/j/state/get map[key:walnut]")
	const want = "anna drop TABLE s.t map[] 200\noperator POST /sql map[] 400\noperator POST /jobs/j/state/get map[] 404\n"
	if got := c.storedAudit(); got != want {
		t.Errorf("the lake has\n%swant\n%s", got, want)
	}
	noError(t, os.WriteFile(filepath.Join(c.lake, "_audit", "damaged.jsonl"), []byte("{"), 0o600))
	log, err := c.admin.AuditLog(ctx)
	if err != nil || len(log.Changes) != 3 || log.Changes[0].Who != "anna" || !strings.Contains(log.Warning, "damaged.jsonl") {
		t.Errorf("got %+v, %v", log, err)
	}
}
