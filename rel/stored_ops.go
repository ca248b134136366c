package rel

import "reflect"

// storedOps has the operators that a stored plan may contain, by the names of their types. Stored plans have these
// names and those of the operators' fields, so neither may change, and a new field's zero value must mean what plans
// meant without it.
var storedOps = typesByName(
	Aggregate{},
	Branch{},
	Contenders{},
	CurrentWatermark{},
	Deduplicate{},
	Expect{},
	Explode{},
	Filter{},
	FirstRow{},
	Input{},
	IntervalJoin{},
	Join{},
	Lookup{},
	LookupJoin{},
	LookupTable{},
	Match{},
	Materialize{},
	Mirror{},
	Normalize{},
	OnlyDeclared{},
	Over{},
	Project{},
	Provenance{},
	Repeat{},
	Route{},
	Sample{},
	Scan{},
	Script{},
	Sort{},
	Spread{},
	TemporalJoin{},
	Throttle{},
	TopN{},
	Union{},
	Unnest{},
	Upserts{},
	Values{},
	Versions{},
	WindowJoin{},
	Windows{},
	Write{},
)

func typesByName(ops ...Op) map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for _, op := range ops {
		types[reflect.TypeOf(op).Name()] = reflect.TypeOf(op)
	}
	return types
}
