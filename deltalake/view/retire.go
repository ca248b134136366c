package view

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// retiredProperty has the time since which no job updates the view. The next commit of a job removes it.
const retiredProperty = "weir.view.retired"

// Warning returns what the readers of a view should know, or "".
func (i Info) Warning(name string) string {
	if i.Retired == "" {
		return ""
	}
	return "the materialized view " + name + " is no longer updated: it left its job at " + i.Retired
}

// Retire marks a view as no longer updated, and names the job that may write it next. No job may be writing the table,
// which needs TableOptions.MaintainsView. The state of the last job still matches it afterwards.
func Retire(ctx context.Context, t *deltalake.Table, owner string, now time.Time) error {
	s := t.Latest()
	m := *s.Metadata()
	m.Configuration = maps.Clone(m.Configuration)
	m.Configuration[deltalake.ViewOwnerProperty] = owner
	if m.Configuration[retiredProperty] == "" {
		since := now.UTC().Format(time.RFC3339)
		m.Configuration[retiredProperty] = since
		m.Description = strings.TrimSpace("No longer updated since " + since + ". " + m.Description)
	}
	commit := deltalake.Commit{Operation: "SET TBLPROPERTIES", Metadata: &m, Base: s, Exclusive: true}
	r, err := RecordOf(s)
	if err != nil {
		return err
	}
	if r != nil && r.Version == s.Version() { // the commit of another writer stays evident
		r.Version++
		text, _ := json.Marshal(r) // it was read from JSON
		commit.Domains = []deltalake.DomainMetadata{{Domain: Domain, Configuration: string(text)}}
	}
	_, err = t.Commit(ctx, commit)
	return err
}
