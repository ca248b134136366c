package projects

import (
	"cmp"
	"fmt"
	"iter"
	"regexp"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
)

// This file decides whether a record of a project may be stored. validate checks the record by itself, and checkNext
// checks it against the cluster's other records. Together they keep these invariants:
//
//   - A topic, table, job or DAG belongs to at most one project.
//   - A cluster runs only one environment of a project at a time.
//   - A record is based on the project's newest revision, so that concurrent applies do not overwrite each other.

// plainName matches the names of projects and environments.
var plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`)

// IsName reports whether a text can name a project.
func IsName(text string) bool { return plainName.MatchString(text) }

// validate refuses a record that is malformed, regardless of the cluster's state.
func validate(p *api.Project) error {
	invalid := func(format string, args ...any) error { return api.Errorf(api.InvalidRequest, format, args...) }
	for _, name := range []string{p.Name, p.Environment} {
		if !plainName.MatchString(name) {
			return invalid("%.80q cannot name a project or an environment: use up to 64 letters, digits, - and _", name)
		}
	}
	if p.State != api.Applying && p.State != api.Applied && p.State != api.ApplyFailed {
		return invalid("the state of a project is %s, %s or %s, not %.80q", api.Applying, api.Applied, api.ApplyFailed, p.State)
	}
	seen := map[claim]bool{}
	for _, r := range p.Resources {
		switch r.Kind {
		case api.TopicResource, api.TableResource, api.JobResource, api.DAGResource:
		default:
			return invalid("resource %q is of the kind %.80q: this cluster knows topic, table, job and dag", r.Name, r.Kind)
		}
		c := claimOf(r.Kind, r.Name)
		if r.Name == "" || seen[c] {
			return invalid("each %s of a project needs a name of its own, and %q is none", r.Kind, r.Name)
		}
		seen[c] = true
	}
	for i, rule := range p.Alerts {
		if rule.StaleAfter < 0 || len(rule.To) == 0 {
			return invalid("alert rule %d needs a channel, and its stale_after_ns cannot be negative", i+1)
		}
	}
	return nil
}

// A claim identifies a resource that only one project can own.
type claim struct {
	kind api.ResourceKind
	name string
}

func claimOf(kind api.ResourceKind, name string) claim {
	if kind == api.TableResource {
		name = strings.TrimPrefix(strings.ToLower(name), "default.") // normalized as the catalog does
	}
	return claim{kind, name}
}

// claims yields a project's resources, and the tables of its materialized views.
func claims(p *api.Project) iter.Seq[claim] {
	return func(yield func(claim) bool) {
		for _, r := range p.Resources {
			if !yield(claimOf(r.Kind, r.Name)) {
				return
			}
			for _, o := range r.Outputs {
				if o.Mode == api.WriteView && !yield(claimOf(api.TableResource, o.Dataset.String())) {
					return
				}
			}
		}
	}
}

// checkNext returns an error unless p can be the next record of its project. p.Revision is the revision that p is based
// on.
func (r *records) checkNext(p *api.Project) error {
	old := cmp.Or(r.byName[p.Name], &api.Project{})
	// A project without resources looks absent to clients, so it may start again from revision 0, in any environment.
	isEmpty := len(old.Resources) == 0
	switch {
	case !isEmpty && old.Environment != p.Environment:
		return api.Errorf(api.Refused, "this cluster runs the environment %s of project %s, not %s: give each environment a cluster of its own, or first remove all resources of the project here",
			old.Environment, p.Name, p.Environment)
	case p.Revision != old.Revision && !(isEmpty && p.Revision == 0):
		return api.Errorf(api.Conflict, "project %s is at revision %d, not %d%s: run the command again", p.Name, old.Revision, p.Revision, changedBy(old))
	}
	for c := range claims(p) {
		owner := r.owners[c]
		if owner != nil && owner.Name != p.Name {
			return api.Errorf(api.Refused, "%s %s belongs to project %s: give it another name, or remove it from that project first",
				c.kind, strings.TrimPrefix(c.name, "topic:"), owner.Name)
		}
	}
	return nil
}

func changedBy(p *api.Project) string {
	if p.Revision == 0 {
		return ""
	}
	return fmt.Sprintf(", because %s changed it at %s", cmp.Or(p.User, p.By, "somebody"), p.At.Format(time.RFC3339))
}
