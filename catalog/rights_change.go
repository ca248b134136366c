package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Change is a GRANT or a REVOKE. A grant closes its topic, its secret or its whole database, even without grantees.
type Change struct {
	Revoke   bool
	On       Object // need not exist yet
	Rights   []Right
	Grantees []string // Public, or from Person.Grantee or Group
}

// Grant makes all of some changes or none.
func (c *Catalog) Grant(ctx context.Context, by Person, changes ...Change) error {
	for _, change := range changes {
		if err := change.validate(); err != nil {
			return err
		}
	}
	// A caller that leaves must not make a stored change look like a failed one to the observer.
	err := c.rewriteRights(context.WithoutCancel(ctx), by, func(r *Rights) error {
		for _, change := range changes {
			if err := r.MayGrant(by, change.On); err != nil {
				return err
			}
			r.apply(change)
		}
		return nil
	})
	return observeChanges(ctx, changes, err)
}

// observeChanges reports changes that were made or denied, and returns their error.
func observeChanges(ctx context.Context, changes []Change, err error) error {
	if err != nil && !errors.As(err, new(*DeniedError)) {
		return err
	}
	for _, change := range changes {
		e := Event{Action: "grant", On: change.On, Rights: change.Rights, Grantees: change.Grantees, Denied: err != nil}
		if change.Revoke {
			e.Action = "revoke"
		}
		Observe(ctx, e)
	}
	return err
}

func (c Change) validate() error {
	switch on := c.On; {
	case on.inLake() && !hasOwnRights(on.Database):
		return fmt.Errorf("rights in %s are those in its database %s: name that one", on.Database, Top(on.Database))
	case !on.inLake() && (on.Name == "" || strings.Contains(strings.TrimSuffix(on.Name, "*"), "*")):
		return fmt.Errorf("%q names no %s: write a name, or a prefix followed by *", on.Name, on.Kind)
	}
	for _, right := range c.Rights {
		if c.On.Column != "" && right != Select {
			return fmt.Errorf("a column has only the privilege select: grant %s on its table", right)
		}
		if !slices.Contains(c.On.Kind.Rights(), right) {
			return fmt.Errorf("a %s has no privilege %s: use one of %v", c.On.Kind, right, c.On.Kind.Rights())
		}
	}
	return nil
}

func (r *Rights) apply(c Change) {
	if !c.Revoke {
		if c.On.inLake() {
			r.grantsOn(OnDatabase(c.On.Database)).Closed = true
		}
		r.grantsOn(c.On).Grant(c.Grantees, c.Rights)
		return
	}
	if !c.On.inLake() && slices.Contains(c.Grantees, Public) {
		r.grantsOn(c.On).Closed = true
	}
	for on, g := range r.all {
		if on == c.On || c.On.Kind == KindTable && c.On.Covers(on) { // with its columns, as in PostgreSQL
			g.Revoke(c.Grantees, c.Rights)
		}
	}
}

// grantsOn returns the grants on exactly one object, which it adds if there are none.
func (r *Rights) grantsOn(object Object) *Grants {
	for on, g := range r.all {
		if on == object {
			return g
		}
	}
	g := &ObjectGrants{Object: object}
	if object.Kind == KindDatabase {
		r.Databases[object.Database] = &g.Grants
	} else {
		r.Objects = append(r.Objects, g)
	}
	return &g.Grants
}

// forget removes the grants on the tables and columns within an object.
func (r *Rights) forget(on Object) {
	r.Objects = slices.DeleteFunc(r.Objects, func(g *ObjectGrants) bool { return on.Covers(g.Object) })
}

// ResetGrants prepares a name for a new table. It removes the grants of a former one, whose folder may have been deleted
// by hand. Those that a project declares for the name stay.
func (c *Catalog) ResetGrants(ctx context.Context, table Object) error {
	r, err := c.Rights(ctx)
	if err != nil || !r.Names(table) {
		return err
	}
	return c.rewriteRights(ctx, Person{}, func(r *Rights) error {
		for _, g := range r.Objects {
			if !table.Covers(g.Object) {
				continue
			}
			for grantee, rights := range maps.Clone(g.To) {
				g.To[grantee] = slices.DeleteFunc(rights, func(right Right) bool {
					return !r.isDeclared(Declared{g.Object, right, grantee})
				})
			}
			maps.DeleteFunc(g.To, func(_ string, rights []Right) bool { return len(rights) == 0 })
		}
		return nil
	})
}

// claim is ResetGrants for a name that may have a table, which then keeps its grants.
func (c *Catalog) claim(ctx context.Context, database, name string) error {
	r, err := c.Rights(ctx)
	if err != nil || !r.Names(OnTable(database, name)) {
		return err
	}
	all, err := c.Tables(ctx, database)
	if err != nil || slices.ContainsFunc(all, func(other string) bool { return strings.EqualFold(other, name) }) {
		return err
	}
	return c.ResetGrants(ctx, OnTable(database, name))
}

// moveGrants makes the grants on and to a table or view follow a change of its entry. next is nil for a drop.
func (c *Catalog) moveGrants(ctx context.Context, old, next *Entry) error {
	from, to := OnTable(old.Database, old.Name), Object{}
	if next != nil {
		to = OnTable(next.Database, next.Name)
	}
	if from == to && old.View == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	r, err := c.Rights(ctx)
	if err != nil {
		return err
	}
	if (from == to || !r.Names(from)) && (old.View == nil || !r.HasGrants(old.AsReader())) {
		return nil
	}
	return c.rewriteRights(ctx, Person{}, func(r *Rights) error {
		if old.View != nil {
			r.moveReader(old.AsReader(), next)
		}
		if next == nil {
			r.forget(from)
		}
		for _, g := range r.Objects {
			if from.Covers(g.Object) {
				g.Database, g.Name = to.Database, to.Name
			}
		}
		return nil
	})
}

// moveReader gives the grants to a view its new name, or removes them if its definition is gone.
func (r *Rights) moveReader(view Person, next *Entry) {
	for _, g := range r.all {
		for grantee, rights := range maps.Clone(g.To) {
			if !view.is(grantee) {
				continue
			}
			delete(g.To, grantee)
			if next != nil && next.View != nil && next.AsReader().ID == view.ID {
				g.Grant([]string{next.AsReader().Grantee()}, rights)
			}
		}
	}
}
