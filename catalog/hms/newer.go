package hms

import "github.com/weirstream/weir/catalog/hive"

// Hive's clients from version 4 on put the arguments of a call into one request.

// as answers a call by an older one, whose arguments it makes of the request.
func as(run func(*request) (any, error), args func(q Struct) Struct) func(*request) (any, error) {
	return func(r *request) (any, error) {
		older := *r
		older.Struct = args(r.Child(1))
		return run(&older)
	}
}

// newer are their calls.
var newer = map[string]call{
	"create_database_req": {run: as(createDatabase, func(q Struct) Struct {
		return Struct{1: Struct{1: q.Str(1), 2: q.Str(2), 3: q.Str(3), 4: hive.StringMap(q.StringMap(4)), 6: q.Str(6)}}
	}), exists: 1, other: 3},
	"get_database_req": {run: as(getDatabase, func(q Struct) Struct { return Struct{1: q.Str(1)} }), missing: 1, other: 2},
	"drop_database_req": {run: as(dropDatabase, func(q Struct) Struct {
		return Struct{1: q.Str(1), 2: q.Bool(4), 3: q.Bool(5)}
	}), missing: 1, notEmpty: 2, other: 3},
	"create_table_req": {run: as(createTable, func(q Struct) Struct {
		return Struct{1: q.Child(1)}
	}), exists: 1, missing: 4, other: 3},
	"alter_table_req": {run: as(alterTableReq, func(q Struct) Struct {
		environment := q.Child(5).StringMap(1)
		if key := q.Str(10); key != "" {
			environment[expectedKey], environment[expectedValue] = key, q.Str(11)
		}
		return Struct{1: q.Str(2), 2: q.Str(3), 3: q.Child(4), 4: Struct{1: hive.StringMap(environment)}}
	}), missing: 1, exists: 1, other: 2},
	"drop_table_req": {run: as(dropTable, func(q Struct) Struct {
		return Struct{1: q.Str(2), 2: q.Str(3), 3: q.Bool(4)}
	}), missing: 1, other: 2},
}

func alterTableReq(r *request) (any, error) {
	_, err := alterTable(r)
	return Struct{}, err
}
