package hms

// Hive's clients from version 4 on put the arguments of a call into one request.

// as answers a call by an older one, whose arguments it makes of the request.
func as(run func(*request) (any, error), args func(q Struct) Struct) func(*request) (any, error) {
	return func(r *request) (any, error) {
		older := *r
		older.Struct = args(r.of(1))
		return run(&older)
	}
}

// newer are their calls.
var newer = map[string]call{
	"create_database_req": {run: as(createDatabase, func(q Struct) Struct {
		return Struct{1: Struct{1: q.text(1), 2: q.text(2), 3: q.text(3), 4: pairs(q.pairs(4)), 6: q.text(6)}}
	}), exists: 1, other: 3},
	"get_database_req": {run: as(getDatabase, func(q Struct) Struct { return Struct{1: q.text(1)} }), missing: 1, other: 2},
	"drop_database_req": {run: as(dropDatabase, func(q Struct) Struct {
		return Struct{1: q.text(1), 2: q.yes(4), 3: q.yes(5)}
	}), missing: 1, notEmpty: 2, other: 3},
	"create_table_req": {run: as(createTable, func(q Struct) Struct { return Struct{1: q.of(1)} }), exists: 1, missing: 4, other: 3},
	"alter_table_req": {run: as(alterTableReq, func(q Struct) Struct {
		environment := q.of(5).pairs(1)
		if key := q.text(10); key != "" {
			environment[expectedKey], environment[expectedValue] = key, q.text(11)
		}
		return Struct{1: q.text(2), 2: q.text(3), 3: q.of(4), 4: Struct{1: pairs(environment)}}
	}), missing: 1, exists: 1, other: 2},
	"drop_table_req": {run: as(dropTable, func(q Struct) Struct { return Struct{1: q.text(2), 2: q.text(3), 3: q.yes(4)} }), missing: 1, other: 2},
}

func alterTableReq(r *request) (any, error) {
	_, err := alterTable(r)
	return Struct{}, err
}
