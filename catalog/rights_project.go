package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// A Declared is one grant in a project's file. Without a right and a grantee, it only closes its object.
type Declared struct {
	Object
	Right   Right  `json:"right,omitempty"`
	Grantee string `json:"grantee,omitempty"`
}

func (d Declared) change(revoke bool) Change {
	if d.Grantee == "" {
		return Change{On: d.Object}
	}
	return Change{Revoke: revoke, On: d.Object, Rights: []Right{d.Right}, Grantees: []string{d.Grantee}}
}

// Declare grants what a project declares, and revokes what it no longer declares, all or nothing. It never opens an
// object again. It returns a line for each difference, and only differences need the right to grant.
func (c *Catalog) Declare(ctx context.Context, by Person, project string, all []Declared, dryRun bool) ([]string, error) {
	for _, d := range all {
		if err := d.change(false).validate(); err != nil {
			return nil, err
		}
	}
	var changes []Change
	declare := func(r *Rights) error {
		var errs []error
		changes = r.declare(project, all)
		for _, change := range changes {
			errs = append(errs, r.MayGrant(by, change.On))
		}
		return cmp.Or(errs...)
	}
	if dryRun {
		r, err := c.listRights(ctx)
		if err == nil {
			err = declare(r)
		}
		return describeDeclared(changes), err
	}
	err := c.rewriteRights(context.WithoutCancel(ctx), by, declare)
	return describeDeclared(changes), observeChanges(ctx, changes, err)
}

// declare replaces the declarations of a project, and returns the changes that it has made.
func (r *Rights) declare(project string, all []Declared) (changes []Change) {
	before, kept := r.Projects[project], slices.Clone(all)
	delete(r.Projects, project)
	for _, d := range before {
		switch {
		case slices.Contains(all, d):
		case d.Grantee == "":
			kept = append(kept, d)
		default:
			changes = append(changes, d.change(true))
			if !r.isDeclared(d) {
				r.grantsOn(d.Object).Revoke([]string{d.Grantee}, []Right{d.Right})
			}
		}
	}
	for _, d := range all {
		g := r.grantsOn(d.Object)
		holds := g.Closed && (d.Grantee == "" || slices.Contains(g.To[d.Grantee], d.Right))
		if !holds || !slices.Contains(before, d) {
			changes = append(changes, d.change(false))
			r.apply(d.change(false))
		}
	}
	if r.Projects == nil {
		r.Projects = map[string][]Declared{}
	}
	if len(kept) > 0 {
		r.Projects[project] = kept
	}
	return changes
}

func (r *Rights) isDeclared(d Declared) bool {
	for _, all := range r.Projects {
		if slices.Contains(all, d) {
			return true
		}
	}
	return false
}

func describeDeclared(changes []Change) (lines []string) {
	for _, c := range changes {
		if c.Grantees == nil {
			lines = append(lines, "close "+c.On.String())
			continue
		}
		format := "GRANT %s ON %s TO %s"
		if c.Revoke {
			format = "REVOKE %s ON %s FROM %s"
		}
		lines = append(lines, fmt.Sprintf(format, strings.ToUpper(string(c.Rights[0])), c.On, GranteeName(c.Grantees[0])))
	}
	return lines
}
