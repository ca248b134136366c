package hms

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// find returns a table by its name in any letter case: Hive's clients write small letters.
func (r *request) find(database, name string) (*catalog.Entry, error) {
	database, name = plain(database), strings.ToLower(name)
	if err := r.maySee(database, name); err != nil {
		return nil, err
	}
	e, err := r.Table(r, database, name)
	if !errors.Is(err, catalog.ErrNotFound) {
		return e, err
	}
	all, lerr := r.Tables(r, database)
	if lerr != nil {
		return nil, lerr
	}
	for _, t := range all {
		if strings.EqualFold(t, name) {
			return r.Table(r, database, t)
		}
	}
	return nil, err
}

// table returns a table as Hive's clients know it.
func (r *request) table(database, name string) (Struct, error) {
	e, err := r.find(database, name)
	if err != nil {
		return nil, err
	}
	if e.Hive == nil && e.View != nil {
		return viewTable(e)
	}
	if e.Hive == nil {
		return hive.DeltaTable(e), nil
	}
	t, err := hive.Decode(r, e.Hive)
	if err != nil {
		return nil, err
	}
	t[hive.TableName], t[hive.TableDatabase] = strings.ToLower(e.Name), strings.ToLower(e.Database)
	t[hive.TableCreated] = int32(e.Created.Unix())
	if t.Str(hive.TableType) == "MANAGED_TABLE" { // its folder moves with its name
		hive.SetLocation(t, e.Location)
	}
	return t, nil
}

// tables returns the names of a database's tables that fit a pattern and a type.
func (r *request) tables(database, pattern, of string) (any, error) {
	err := r.may(plain(database), catalog.Browse)
	if errors.As(err, new(*catalog.DeniedError)) {
		return hive.StringList(nil), nil
	}
	var all []string
	if err == nil {
		all, err = r.Tables(r, plain(database))
	}
	if err != nil {
		return nil, err
	}
	whole := r.may(plain(database), catalog.See) == nil
	fits, out := matcher(pattern), []string(nil)
	for _, name := range all {
		if !fits(name) || !whole && r.maySee(plain(database), name) != nil {
			continue
		}
		if of != "" {
			t, err := r.table(database, name)
			if err != nil {
				return nil, err
			}
			if t.Str(hive.TableType) != of {
				continue
			}
		}
		out = append(out, strings.ToLower(name))
	}
	return hive.StringList(out), nil
}

// tableMeta returns names and types of tables, as Trino lists them: of databases and tables that fit
// patterns, and of some types.
func tableMeta(r *request) (any, error) {
	databases, err := r.databases()
	fits, names, types, out := matcher(r.Str(1)), matcher(r.Str(2)), r.Strings(3), hive.StructList()
	for _, d := range databases {
		if !fits(d) || r.may(d, catalog.Browse) != nil {
			continue
		}
		tables, err := r.Tables(r, d)
		if err != nil {
			return nil, err
		}
		for _, name := range tables {
			if !names(name) {
				continue
			}
			t, err := r.table(d, name)
			if errors.Is(err, catalog.ErrNotFound) || errors.As(err, new(*catalog.DeniedError)) {
				continue // dropped in between, or hidden
			}
			if err != nil {
				return nil, err
			}
			if of := t.Str(hive.TableType); len(types) == 0 || slices.Contains(types, of) {
				out.Items = append(out.Items, Struct{1: d, 2: strings.ToLower(name), 3: of})
			}
		}
	}
	return out, err
}

// objects returns tables; a name that there is not is left out.
func (r *request) objects(database string, names []string) (hive.List, error) {
	out := hive.StructList()
	for _, name := range names {
		t, err := r.table(database, name)
		if errors.Is(err, catalog.ErrNotFound) {
			continue
		}
		if err != nil {
			return out, err
		}
		out.Items = append(out.Items, t)
	}
	return out, nil
}

// entry makes an entry of a table as a client says it.
func (r *request) entry(t Struct) (e catalog.Entry, err error) {
	e = catalog.Entry{Database: plain(t.Str(hive.TableDatabase)), Name: strings.ToLower(t.Str(hive.TableName))}
	params := t.StringMap(hive.TableParameters)
	if t.Str(hive.TableType) == "EXTERNAL_TABLE" {
		params["EXTERNAL"] = "TRUE" // without it a client takes the table for one whose files go with it
		t[hive.TableParameters] = hive.StringMap(params)
	}
	at := locationOf(t)
	if d, derr := r.Database(r, e.Database); derr == nil {
		e.Database = d.Database
	}
	if same(at, r.Location(e.Database, e.Name)) {
		at = ""
	}
	if t.Str(hive.TableType) == viewType {
		e.View, at = viewOf(t), ""
	}
	e.Location, e.Managed = at, at == "" && t.Str(hive.TableType) == "MANAGED_TABLE"
	e.Hive, err = t.Encode(r)
	return e, err
}

// same tells whether two URIs name one folder.
func same(a, b string) bool {
	clean := func(s string) string {
		if u, err := url.Parse(s); err == nil && u.Scheme == "file" {
			s = u.Path
		}
		return strings.TrimSuffix(s, "/")
	}
	return a != "" && clean(a) == clean(b)
}

func createTable(r *request) (any, error) {
	e, err := r.entry(r.Child(1))
	if err == nil {
		err = cmp.Or(r.mayChange(&e, catalog.Create), r.mayName(e))
	}
	if err != nil {
		return nil, err
	}
	return nil, r.Create(r, e)
}

// Keys of the environment context that make alter_table conditional.
const expectedKey, expectedValue = "expected_parameter_key", "expected_parameter_value"

func alterTable(r *request) (any, error) {
	r.alters.Lock()
	defer r.alters.Unlock()
	old, err := r.find(r.Str(1), r.Str(2))
	if err != nil {
		return nil, err
	}
	e, err := r.entry(r.Child(3))
	if err != nil {
		return nil, err
	}
	if old.Managed && same(e.Location, old.Location) { // Hive's clients leave it to the server to move a renamed table
		e.Location, e.Managed = "", true
	}
	need := catalog.Modify
	if e.Database != old.Database || !strings.EqualFold(e.Name, old.Name) {
		need = catalog.Create
	}
	if err := errors.Join(r.mayChange(old, need), r.mayChange(&e, need)); err != nil {
		return nil, err
	}
	if need == catalog.Create || !same(e.Location, old.Location) {
		if err := r.mayName(e); err != nil {
			return nil, err
		}
	}
	if err := r.checkExpected(old, r.Child(4).StringMap(1)); err != nil {
		return nil, err
	}
	if err := r.keepsPartitions(old, e, r.Child(3)); err != nil {
		return nil, err
	}
	return nil, r.Alter(r, old.Database, old.Name, e)
}

// checkExpected refuses a change if the table's parameter no longer has the value that the client read. Iceberg commits
// that way instead of taking a lock, and recognizes a conflict by the beginning of Hive's message.
func (r *request) checkExpected(e *catalog.Entry, environment map[string]string) error {
	key, want := environment[expectedKey], environment[expectedValue]
	if key == "" {
		return nil
	}
	t, err := r.table(e.Database, e.Name)
	if err != nil {
		return err
	}
	if got := t.StringMap(hive.TableParameters)[key]; got != want {
		return fmt.Errorf("%s The parameter value for key '%s' is '%s'. The expected value was '%s'", "The table has been modified.", key, got, want)
	}
	return nil
}

func dropTable(r *request) (any, error) {
	e, err := r.find(r.Str(1), r.Str(2))
	if err != nil {
		return nil, r.refuseDrop(catalog.OnTable(plain(r.Str(1)), r.Str(2)), err)
	}
	if err := r.mayChange(e, catalog.Create); err != nil {
		return nil, r.refuseDrop(catalog.OnTable(e.Database, e.Name), err)
	}
	return nil, r.drop(e.Database, e.Name, r.Bool(3))
}

// refuseDrop returns the cause, and reports it to the audit log if it is a missing grant.
func (r *request) refuseDrop(on catalog.Object, cause error) error {
	if errors.As(cause, new(*catalog.DeniedError)) {
		catalog.Observe(r, catalog.Event{Action: "drop", On: on, Denied: true})
	}
	return cause
}

// drop drops a table. The files of an external table stay, although clients ask to delete the data of every table.
func (r *request) drop(database, name string, deleteData bool) error {
	e, err := r.Table(r, database, name)
	if err != nil {
		return err
	}
	if e.Hive != nil {
		t, err := hive.Decode(r, e.Hive)
		if err != nil {
			return err
		}
		deleteData = deleteData && t.Str(hive.TableType) != "EXTERNAL_TABLE"
	}
	return r.Drop(r, e.Database, e.Name, deleteData)
}
