package hms

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// A Struct is a Thrift struct, as the arguments and the result of each call are.
type Struct = hive.Struct

// A request is a call with its arguments.
type request struct {
	context.Context
	*catalog.Catalog
	Struct
	caller *caller
	locks  *locks
	alters *sync.Mutex
}

// A call answers one method. The exceptions have the numbers that its result has for them
// in Hive's IDL; 0 is none, and other is its MetaException. An error without a number is sent
// as an application exception, because a client takes an undeclared field for a success.
type call struct {
	run                              func(r *request) (any, error)
	missing, exists, notEmpty, other int16
}

func (c call) exception(err error) int16 {
	switch {
	case errors.Is(err, catalog.ErrNotFound) && c.missing > 0:
		return c.missing
	case errors.Is(err, catalog.ErrExists) && c.exists > 0:
		return c.exists
	case errors.Is(err, catalog.ErrNotEmpty) && c.notEmpty > 0:
		return c.notEmpty
	}
	return c.other
}

var calls = map[string]call{
	"set_ugi":           {run: setUGI, other: 1},
	"get_database":      {run: getDatabase, missing: 1, other: 2},
	"get_databases":     {run: databases, other: 1},
	"get_all_databases": {run: databases, other: 1},
	"create_database":   {run: createDatabase, exists: 1, other: 3},
	"alter_database":    {run: alterDatabase, missing: 2, other: 1},
	"drop_database":     {run: dropDatabase, missing: 1, notEmpty: 2, other: 3},

	"get_table":     {run: func(r *request) (any, error) { return r.table(r.Str(1), r.Str(2)) }, missing: 2, other: 1},
	"get_table_req": {run: getTableReq, missing: 2, other: 1},
	"get_tables":    {run: func(r *request) (any, error) { return r.tables(r.Str(1), r.Str(2), "") }, other: 1},
	"get_tables_by_type": {run: func(r *request) (any, error) {
		return r.tables(r.Str(1), r.Str(2), r.Str(3))
	}, other: 1},
	"get_table_meta":                {run: tableMeta, other: 1},
	"get_all_tables":                {run: func(r *request) (any, error) { return r.tables(r.Str(1), "*", "") }, other: 1},
	"get_table_objects_by_name":     {run: func(r *request) (any, error) { return r.objects(r.Str(1), r.Strings(2)) }},
	"get_table_objects_by_name_req": {run: getObjectsReq, other: 1},

	"create_table":                          {run: createTable, exists: 1, missing: 4, other: 3},
	"create_table_with_environment_context": {run: createTable, exists: 1, missing: 4, other: 3},
	"alter_table":                           {run: alterTable, missing: 1, exists: 1, other: 2},
	"alter_table_with_environment_context":  {run: alterTable, missing: 1, exists: 1, other: 2},
	"alter_table_with_cascade":              {run: alterTable, missing: 1, exists: 1, other: 2},
	"drop_table":                            {run: dropTable, missing: 1, other: 2},
	"drop_table_with_environment_context":   {run: dropTable, missing: 1, other: 2},

	"lock":       {run: lock},
	"check_lock": {run: checkLock, missing: 3},
	"heartbeat":  {run: heartbeat, missing: 1},
	"unlock":     {run: unlock, missing: 1},

	"get_functions":     {run: func(*request) (any, error) { return hive.StringList(nil), nil }, other: 1},
	"get_all_functions": {run: func(*request) (any, error) { return Struct{1: hive.StructList()}, nil }, other: 1},
	"get_function":      {run: func(*request) (any, error) { return nil, catalog.ErrNotFound }, missing: 2, other: 1},
}

// plain takes the catalog off a database's name, as newer clients write it: @hive#shop.
func plain(database string) string {
	if rest, ok := strings.CutPrefix(database, "@"); ok {
		_, database, _ = strings.Cut(rest, "#")
	}
	if database == "" || database == "!" {
		return catalog.Default
	}
	return strings.ToLower(database)
}

// matcher returns what tells whether a name fits a pattern of Hive's, where * is any text
// and | stands between several.
func matcher(pattern string) func(string) bool {
	if strings.HasPrefix(pattern, "@") {
		_, pattern, _ = strings.Cut(pattern, "#")
	}
	if pattern == "" || pattern == "*" || pattern == ".*" {
		return func(string) bool { return true }
	}
	var parts []string
	for _, part := range strings.Split(pattern, "|") {
		part = strings.ReplaceAll(part, ".*", "*")
		parts = append(parts, strings.ReplaceAll(regexp.QuoteMeta(part), `\*`, ".*"))
	}
	re := regexp.MustCompile("(?i)^(" + strings.Join(parts, "|") + ")$")
	return re.MatchString
}

// databases returns the names of all databases in small letters, as Hive's clients write them. Of two that differ
// in the case of letters alone that finds the one that is written so, if there is one.
func (r *request) databases() (out []string, err error) {
	all, err := r.Databases(r)
	for _, name := range all {
		small := strings.ToLower(name)
		if small == name || !slices.Contains(all, small) && !slices.ContainsFunc(all, func(o string) bool { return o != name && strings.EqualFold(o, name) }) {
			out = append(out, small)
		}
	}
	slices.Sort(out)
	return out, err
}

func databases(r *request) (any, error) {
	all, err := r.databases()
	fits := matcher(r.Str(1))
	var out []string
	for _, name := range all {
		if fits(name) && r.may(name, catalog.Browse) == nil {
			out = append(out, name)
		}
	}
	return hive.StringList(out), err
}

func getDatabase(r *request) (any, error) {
	name := plain(r.Str(1))
	if err := r.may(name, catalog.Browse); err != nil {
		return nil, err
	}
	e, err := r.Database(r, name)
	if err != nil {
		return nil, err
	}
	s := Struct{1: name, 4: hive.StringMap(nil)}
	if e.Hive != nil {
		if s, err = hive.Decode(r, e.Hive); err != nil {
			return nil, err
		}
	}
	s[3] = e.Location
	return s, nil
}

func createDatabase(r *request) (any, error) {
	d := r.Child(1)
	encoded, err := d.Encode(r)
	if err != nil {
		return nil, err
	}
	name := plain(d.Str(1))
	if err := r.may(name, catalog.Create); err != nil {
		return nil, err
	}
	if err := r.Create(r, catalog.Entry{Database: name, Hive: encoded}); err != nil {
		return nil, err
	}
	who, err := r.caller.person(r)
	if err != nil {
		return nil, err
	}
	return nil, r.Own(r, who, name)
}

func alterDatabase(r *request) (any, error) {
	return nil, errors.New("a database of a lake is its folder: what Weir's metastore says of it cannot be changed")
}

func dropDatabase(r *request) (any, error) {
	name := plain(r.Str(1))
	if err := r.may(name, catalog.Create); err != nil {
		return nil, r.refuseDrop(catalog.OnDatabase(name), err)
	}
	if r.Bool(3) {
		tables, err := r.Tables(r, name)
		if err != nil {
			return nil, err
		}
		for _, table := range tables {
			if err := r.drop(name, table, r.Bool(2)); err != nil {
				return nil, err
			}
		}
	}
	return nil, r.DropDatabase(r, name)
}

func getTableReq(r *request) (any, error) {
	t, err := r.table(r.Child(1).Str(1), r.Child(1).Str(2))
	if err != nil {
		return nil, err
	}
	return Struct{1: t}, nil
}

func getObjectsReq(r *request) (any, error) {
	l, err := r.objects(r.Child(1).Str(1), r.Child(1).Strings(2))
	return Struct{1: l}, err
}
