package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// A Right is what somebody may do with an object. Their names are stored: they never change.
type Right string

// The rights. Who has any of them sees the names in the database.
const (
	Select Right = "select" // read tables and views
	Modify Right = "modify" // change rows and columns
	Create Right = "create" // make, rename and drop tables and views
	See    Right = ""       // know the names: any of the others
	Usage  Right = "usage"  // refer to a secret
	Browse Right = "browse" // know that a database exists: any right on it or on a part of it
)

// AllRights are those that can be granted on a database.
var AllRights = []Right{Select, Modify, Create}

// Public is everybody, also who has no name.
const Public = "public"

// A Person is who asks for something.
type Person struct {
	Name  string // "": nobody knows
	Admin bool   // may do everything
	// Viewer tells that they write only with a grant or as the owner, even in a database that is open to all.
	Viewer bool
	// Analyst tells that they read only what they own or are granted, and never write.
	Analyst bool
	// NeedsGrant tells that they too read only that. It is for a viewer on a server that hands out rows.
	NeedsGrant bool
	// ID is never reused, unlike Name. It is empty for the cluster secret, and for tokens that are older than IDs.
	ID     string
	Groups []string // as the OpenID provider named them at the last login
}

// Rights say who may do what in the databases of a lake. They are one object each time, so that
// a change is there whole or not at all, and none is lost.
type Rights struct {
	By string    `json:"by"` // who made this change
	At time.Time `json:"at"`
	// Databases has those with an owner or grants, by their names in small letters.
	Databases map[string]*Grants `json:"databases"`
	// Objects has the grants on tables, columns, topics and secrets.
	Objects []*ObjectGrants `json:"objects,omitempty"`
	// Projects has what each project has declared, so that a grant which leaves its file is revoked.
	Projects map[string][]Declared `json:"projects,omitempty"`

	version int64 // 0: nothing was ever said
}

// ObjectGrants are the grants on something other than a database. They have no owner.
type ObjectGrants struct {
	Object
	Grants
}

// Grants are the rights on one object.
type Grants struct {
	Owner string `json:"owner,omitempty"` // may do everything there, and grant it
	// To has rights by grantee. A database with nil is open to all, as it is until the first grant.
	To map[string][]Right `json:"to,omitempty"`
	// Closed tells that there was a grant: what is not granted any more stays closed.
	Closed bool `json:"closed,omitempty"`
}

// A DeniedError says who lacks which right.
type DeniedError struct{ text string }

func (e *DeniedError) Error() string { return e.text }

const rightsDir = entries + ".rights/"

// keptRights is how many older versions stay, for people who ask who granted what.
const keptRights = 100

// Top returns the database whose rights count in another: its folder right below the lake.
func Top(database string) string {
	top, _, _ := strings.Cut(strings.ToLower(database), ".")
	if top == "" || top == "main" {
		return Default
	}
	return top
}

// hasOwnRights reports whether the rights that count in a database are its own. Those in silver.db are silver's.
func hasOwnRights(database string) bool { return strings.EqualFold(database, Top(database)) }

// Version tells rights apart; it grows.
func (r *Rights) Version() int64 { return r.version }

// Binds reports whether a database is open to some alone.
func (r *Rights) Binds(database string) bool {
	g := r.Databases[Top(database)]
	return g != nil && g.Closed
}

// Writes reports whether one of the rights changes something. Who asks matters for those in every database.
func Writes(rights ...Right) bool {
	return slices.Contains(rights, Modify) || slices.Contains(rights, Create)
}

// all yields the grants on each object.
func (r *Rights) all(yield func(Object, *Grants) bool) {
	for name, g := range r.Databases {
		if !yield(OnDatabase(name), g) {
			return
		}
	}
	for _, g := range r.Objects {
		if !yield(g.Object, &g.Grants) {
			return
		}
	}
}

// HasGrants reports whether anything is granted to somebody, apart from what Public has.
func (r *Rights) HasGrants(who Person) bool {
	for _, g := range r.all {
		for grantee := range g.To {
			if who.is(grantee) {
				return true
			}
		}
	}
	return false
}

// Names reports whether a table or one of its columns has grants of its own.
func (r *Rights) Names(table Object) bool {
	return slices.ContainsFunc(r.Objects, func(g *ObjectGrants) bool { return table.Covers(g.Object) })
}

// MayGrant returns why somebody may not change the grants on an object, or nil.
func (r *Rights) MayGrant(who Person, on Object) error {
	switch {
	case r.owns(who, on):
		return nil
	case !on.inLake():
		return denied("only an admin can change the grants on a %s", on.Kind)
	}
	return denied("%s is neither an admin nor the owner of database %s, who say what others may do there",
		cmp.Or(who.Name, "somebody without a name"), Top(on.Database))
}

// Quoted writes a name as SQL takes it.
func Quoted(name string) string {
	if name == "" || name[0] <= '9' || strings.ContainsFunc(name, func(r rune) bool { return r != '_' && (r|0x20 < 'a' || r|0x20 > 'z') && (r < '0' || r > '9') }) {
		return "`" + strings.ReplaceAll(name, "`", "``") + "`"
	}
	return name
}

// CheckGrantable refuses a database that does not exist, or that has the rights of another.
func (c *Catalog) CheckGrantable(ctx context.Context, database string) error {
	if err := (Change{On: Object{Kind: KindDatabase, Database: database}}).validate(); err != nil {
		return err
	}
	if Top(database) == Default {
		database = Default
	}
	_, err := c.Database(ctx, database)
	return err
}

// ChangeRights changes what is said of one database, which must be there. The change sees the
// newest, and may be called again.
func (c *Catalog) ChangeRights(ctx context.Context, by Person, database string, change func(*Grants)) error {
	if err := c.CheckGrantable(ctx, database); err != nil {
		return err
	}
	return c.rewriteRights(ctx, by, func(r *Rights) error {
		if err := r.MayGrant(by, OnDatabase(database)); err != nil {
			return err
		}
		change(r.grantsOn(OnDatabase(database)))
		return nil
	})
}

// Own makes somebody the owner of a database that he has made. Admins need not own any.
func (c *Catalog) Own(ctx context.Context, who Person, database string) error {
	if who.Name == "" || who.Admin || !hasOwnRights(database) {
		return nil
	}
	return c.rewriteRights(ctx, who, func(r *Rights) error {
		if !r.Binds(database) { // one that was closed in advance stays as it is
			r.Databases[Top(database)] = &Grants{Owner: who.Grantee()}
		}
		return nil
	})
}

// rewriteRights writes the next version, unless nothing has changed, and takes away one that is too
// old.
func (c *Catalog) rewriteRights(ctx context.Context, by Person, change func(*Rights) error) error {
	for {
		r, err := c.listRights(ctx)
		if err != nil {
			return err
		}
		before, err := json.Marshal(r)
		if err == nil {
			err = change(r)
		}
		if err != nil {
			return err
		}
		r.Objects = slices.DeleteFunc(r.Objects, func(g *ObjectGrants) bool { return g.inLake() && len(g.To) == 0 })
		after, err := json.Marshal(r)
		switch same := string(after) == string(before); {
		case err != nil, same && c.clock.Now().Sub(r.At) > settledRights:
			return err
		case same: // another writer, or a PUT whose answer was lost, may have made this change just now
			return c.awaitLeases(ctx)
		}
		r.By, r.At = by.Name, c.clock.Now().UTC()
		text, err := r.encode()
		if err != nil {
			return err
		}
		err = c.store.PutIfAbsent(ctx, rightsPath(r.version+1), text)
		if errors.Is(err, deltalake.ErrExists) {
			continue // somebody was faster
		}
		if err != nil {
			return err
		}
		if old := r.version - keptRights; old > 0 {
			c.expireRights(ctx, old)
		}
		if c.folder == "" { // minRightsAge protects a slow writer
			return c.awaitLeases(ctx)
		}
		newest, err := c.listRights(ctx)
		if err != nil {
			return err
		}
		if isKept(r.version+1, newest.version) {
			return c.awaitLeases(ctx)
		}
		if r.version+1 < newest.version {
			c.expireRights(ctx, r.version+1)
		}
	}
}

// isKept reports whether a version of the rights or of a lock is recent enough not to have been deleted. Otherwise, a
// slow writer may have found its number free for that reason alone, and nobody reads what it wrote.
func isKept(version, newest int64) bool { return version <= newest && newest-version <= keptRights }

func rightsPath(version int64) string { return fmt.Sprintf("%s%020d.json", rightsDir, version) }

// Grant gives rights.
func (g *Grants) Grant(to []string, rights []Right) {
	if g.Closed = true; g.To == nil {
		g.To = map[string][]Right{}
	}
	for _, name := range to {
		have := append(g.To[name], rights...)
		slices.Sort(have)
		g.To[name] = slices.Compact(have)
	}
}

// Revoke takes rights away. The database stays closed to others.
func (g *Grants) Revoke(from []string, rights []Right) {
	maps.DeleteFunc(g.To, func(name string, _ []Right) bool {
		if slices.ContainsFunc(from, func(from string) bool { return revokes(from, name) }) {
			g.To[name] = slices.DeleteFunc(g.To[name], func(r Right) bool { return slices.Contains(rights, r) })
		}
		return len(g.To[name]) == 0
	})
}

// Rows returns database, name and rights of all who have some, in order. Owners have the right own.
func (r *Rights) Rows() (rows [][3]string) {
	for _, database := range slices.Sorted(maps.Keys(r.Databases)) {
		g := r.Databases[database]
		if g.Owner != "" {
			rows = append(rows, [3]string{database, GranteeName(g.Owner), "own"})
		}
		for _, name := range slices.Sorted(maps.Keys(g.To)) {
			rows = append(rows, [3]string{database, GranteeName(name), strings.Trim(fmt.Sprint(g.To[name]), "[]")})
		}
	}
	return rows
}

// Listed returns the grantees and rights that somebody may see, in order: their own, or all if they can change them.
func (r *Rights) Listed(who Person, g *ObjectGrants) (rows [][2]string) {
	all := r.owns(who, g.Object)
	if all && len(g.To) == 0 {
		return [][2]string{{Public, "none"}}
	}
	for _, grantee := range slices.Sorted(maps.Keys(g.To)) {
		if all || grantee == Public || who.is(grantee) {
			rows = append(rows, [2]string{GranteeName(grantee), strings.Trim(fmt.Sprint(g.To[grantee]), "[]")})
		}
	}
	return rows
}
