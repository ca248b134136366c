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

// A Right is what somebody may do in a database. Their names are stored: they never change.
type Right string

// The rights. Who has any of them sees the names in the database.
const (
	Select Right = "select" // read tables and views
	Modify Right = "modify" // change rows and columns
	Create Right = "create" // make, rename and drop tables and views
	See    Right = ""       // know the names: any of the others
)

// AllRights are those that can be granted.
var AllRights = []Right{Select, Modify, Create}

// Public is everybody, also who has no name.
const Public = "public"

// A Person is who asks for something.
type Person struct {
	Name  string // "": nobody knows
	Admin bool   // may do everything
	// Viewer tells that they write only with a grant or as the owner, even in a database that is open to all.
	Viewer bool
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

	version int64 // 0: nothing was ever said
}

// Grants are the rights in one database.
type Grants struct {
	Owner string `json:"owner,omitempty"` // may do everything there, and grant it
	// To has rights by name. A database with nil is open to all, as it is until the first grant.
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

// owns reports whether somebody may do everything in a database.
func (r *Rights) owns(who Person, database string) bool {
	g := r.Databases[Top(database)]
	return who.Admin || g != nil && g.Owner != "" && g.Owner == who.Name
}

// has reports whether somebody has a right.
func (r *Rights) has(who Person, right Right, database string) bool {
	if r.owns(who, database) {
		return true
	}
	if !r.Binds(database) {
		return !who.Viewer || !Writes(right)
	}
	to := r.Databases[Top(database)].To
	all := to[Public]
	if who.Name != "" {
		all = slices.Concat(all, to[who.Name])
	}
	return right == See && len(all) > 0 || slices.Contains(all, right)
}

// May returns why somebody may not do something, a *DeniedError, or nil.
func (r *Rights) May(who Person, database string, rights ...Right) error {
	for _, right := range rights {
		if r.has(who, right, database) {
			continue
		}
		name := Top(database)
		if who.Name == "" {
			return &DeniedError{fmt.Sprintf("database %s is open to some alone, and nobody knows who you are: say a token of the cluster", name)}
		}
		if !r.Binds(database) {
			return &DeniedError{fmt.Sprintf("%s has the role viewer, and so has no right to %s in database %s without a grant: use a token with another role, or ask an admin for a grant or for a database of your own", who.Name, right, name)}
		}
		whom := "an admin"
		if owner := r.Databases[name].Owner; owner != "" {
			whom = owner + " or an admin"
		}
		right = cmp.Or(right, Select)
		return &DeniedError{fmt.Sprintf("%s has no right to %s in database %s: %s can say GRANT %s ON DATABASE %s TO %s", who.Name, right, name, whom, strings.ToUpper(string(right)), name, Quoted(who.Name))}
	}
	return nil
}

// Quoted writes a name as SQL takes it.
func Quoted(name string) string {
	if name == "" || name[0] <= '9' || strings.ContainsFunc(name, func(r rune) bool { return r != '_' && (r|0x20 < 'a' || r|0x20 > 'z') && (r < '0' || r > '9') }) {
		return "`" + strings.ReplaceAll(name, "`", "``") + "`"
	}
	return name
}

// ChangeRights changes what is said of one database, which must be there. The change sees the
// newest, and may be called again.
func (c *Catalog) ChangeRights(ctx context.Context, by Person, database string, change func(*Grants)) error {
	top := Top(database)
	if !hasOwnRights(database) {
		return fmt.Errorf("rights in %s are those in its database %s: name that one", database, top)
	}
	if top == Default {
		database = top
	}
	if _, err := c.Database(ctx, database); err != nil {
		return err
	}
	return c.rewriteRights(ctx, by, func(r *Rights) error {
		if !r.owns(by, top) {
			return &DeniedError{fmt.Sprintf("%s is neither an admin nor the owner of database %s, who say what others may do there", cmp.Or(by.Name, "somebody without a name"), top)}
		}
		if r.Databases[top] == nil {
			r.Databases[top] = &Grants{}
		}
		change(r.Databases[top])
		return nil
	})
}

// Own makes somebody the owner of a database that he has made. Admins need not own any.
func (c *Catalog) Own(ctx context.Context, who Person, database string) error {
	if who.Name == "" || who.Admin || !hasOwnRights(database) {
		return nil
	}
	return c.rewriteRights(ctx, who, func(r *Rights) error {
		r.Databases[Top(database)] = &Grants{Owner: who.Name}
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
		after, err := json.Marshal(r)
		switch same := string(after) == string(before); {
		case err != nil, same && c.clock.Now().Sub(r.At) > settledRights:
			return err
		case same: // another writer, or a PUT whose answer was lost, may have made this change just now
			return c.awaitLeases(ctx)
		}
		r.By, r.At = by.Name, c.clock.Now().UTC()
		text, err := json.Marshal(r)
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
		if slices.Contains(from, name) {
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
			rows = append(rows, [3]string{database, g.Owner, "own"})
		}
		for _, name := range slices.Sorted(maps.Keys(g.To)) {
			rows = append(rows, [3]string{database, name, strings.Trim(fmt.Sprint(g.To[name]), "[]")})
		}
	}
	return rows
}
