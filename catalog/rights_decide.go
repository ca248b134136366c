package catalog

import (
	"fmt"
	"slices"
	"strings"
)

// Decide returns nil if somebody has all of some rights on an object, and else a *DeniedError. Every decision about
// access to data is made here. It does no I/O.
//
// Grants only add: a right on a database holds for its tables, and one on a table for its columns. So a caller that
// asks about more than it reads may refuse too much, but never allows too much.
func (r *Rights) Decide(who Person, on Object, rights ...Right) error {
	for _, right := range rights {
		if r.isInternal(on) && !who.Admin && (Writes(right) || r.Closed(on)) {
			return denied("the folder %s has the lake's own files: only an admin can use it", on.topFolder())
		}
		if who.Analyst && Writes(right) {
			return who.OnlyQueries()
		}
		// Who moves or vacuums a table in the lake's root does so to a database in the same folder.
		shared := OnDatabase(on.topFolder())
		if on.Database == Default && shared.Database != Default && Writes(right) && r.Closed(shared) &&
			!r.has(who, shared, right) {
			return r.denial(who, shared, right)
		}
		if !r.has(who, on, right) {
			return r.denial(who, on, right)
		}
	}
	return nil
}

// May is Decide for a whole database.
func (r *Rights) May(who Person, database string, rights ...Right) error {
	return r.Decide(who, OnDatabase(database), rights...)
}

// MayReadAllOf returns why somebody may not read everything that another person may, or nil.
func (r *Rights) MayReadAllOf(who, other Person) error {
	for on := range r.all {
		if on.Kind != KindSecret && r.has(other, on, Select) && !r.has(who, on, Select) {
			return r.denial(who, on, Select)
		}
	}
	return nil
}

// AnyClosed reports whether anything needs a grant. Files, errors and logs are then restricted too, because they are
// other ways to the same rows.
func (r *Rights) AnyClosed() bool {
	for _, g := range r.all {
		if g.Closed {
			return true
		}
	}
	return false
}

// Closed reports whether an object, or a part of it, needs a grant. Otherwise only analysts and viewers need
// one.
func (r *Rights) Closed(on Object) bool {
	if r.isInternal(on) { // _trash has tables of any database
		return r.AnyClosed()
	}
	if on.inLake() {
		return r.Binds(on.Database)
	}
	return slices.ContainsFunc(r.Objects, func(g *ObjectGrants) bool { return g.Covers(on) || on.Covers(g.Object) })
}

// owns reports whether somebody may do everything with an object, and grant it.
func (r *Rights) owns(who Person, on Object) bool {
	g := r.Databases[Top(on.Database)]
	return who.Admin || on.inLake() && g != nil && who.is(g.Owner)
}

func (r *Rights) has(who Person, on Object, right Right) bool {
	if r.owns(who, on) {
		return true
	}
	closed := on.inLake() && r.Binds(on.Database)
	if closed && r.Databases[Top(on.Database)].gives(who, right) {
		return true
	}
	anyPart := right == Browse || right == See && on.Kind == KindTable
	for _, g := range r.Objects {
		if (g.Covers(on) || anyPart && on.Covers(g.Object)) && g.gives(who, right) {
			return true
		}
		if !on.inLake() { // a prefix is also refused for one closed name that has it
			closed = closed || g.Covers(on) || on.Covers(g.Object) && !r.has(who, g.Object, right)
		}
	}
	return !closed && !who.Analyst && !who.NeedsGrant && (!who.Viewer || !Writes(right))
}

func (g *Grants) gives(who Person, right Right) bool {
	for grantee, rights := range g.To {
		enough := slices.Contains(rights, right) || len(rights) > 0 && (right == See || right == Browse)
		if enough && (grantee == Public || who.is(grantee)) {
			return true
		}
	}
	return false
}

func (r *Rights) denial(who Person, on Object, right Right) error {
	if right == See || right == Browse {
		right = Select
	}
	place, target, grantor := fmt.Sprintf("%s %s", on.Kind, on.Name), on, "an admin"
	if on.inLake() {
		target = OnDatabase(on.Database)
		place = "database " + target.Database
		if g := r.Databases[target.Database]; g != nil && g.Owner != "" {
			grantor = GranteeName(g.Owner) + " or an admin"
		}
	}
	name, grantee, privilege := GranteeName(who.Grantee()), Quoted(who.Name), strings.ToUpper(string(right))
	if isView(who.ID) {
		grantee = name
	}
	byTable := on.Kind == KindTable && right != Create && !r.has(who, target, See) && r.has(who, target, Browse)
	switch {
	case who.Name == "":
		return denied("%s needs a grant, and you are not logged in: give a token of the cluster, which a server takes only with --login", place)
	case who.Analyst && !r.Closed(on):
		return denied("%s has the role analyst, and so reads only what was granted: %s can say GRANT %s ON %s TO %s, "+
			"which closes it to users without a grant", name, grantor, privilege, target, grantee)
	case !r.Closed(on):
		return denied("%s has the role viewer, and so has no right to %s in %s without a grant: use a token with "+
			"another role, or ask an admin for a grant or for a database of your own", name, right, place)
	case byTable || !on.inLake():
		return denied("%s lacks %s on %s: %s can say GRANT %[2]s ON %[3]s TO %[5]s", name, privilege, on, grantor, grantee)
	case on.Kind == KindTable && right != Create && !strings.Contains(on.Name, "{"): // a template is many tables
		target = on // the smallest grant that helps
	}
	return denied("%s has no right to %s in %s: %s can say GRANT %s ON %s TO %s",
		name, right, place, grantor, privilege, target, grantee)
}

// OnlyQueries returns the error for an Analyst who asks for anything but a query.
func (p Person) OnlyQueries() error {
	return denied("%s has the role analyst, which may only query: ask an admin for the role operator", p.Name)
}

func denied(format string, args ...any) error { return &DeniedError{fmt.Sprintf(format, args...)} }
