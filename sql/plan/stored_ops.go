package plan

import (
	"reflect"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
)

// storedOps has the operators that a stored plan may contain, by their stored names. The stored name of a field is in
// its tag `plan:"NAME"`. Go names may change, but stored names and the order of fields may not. The zero value of a new
// field must mean what plans meant without it.
var storedOps = map[string]reflect.Type{
	"Aggregate":        reflect.TypeFor[Aggregate](),
	"Branch":           reflect.TypeFor[Branch](),
	"Contenders":       reflect.TypeFor[Contenders](),
	"CurrentWatermark": reflect.TypeFor[CurrentWatermark](),
	"Deduplicate":      reflect.TypeFor[Deduplicate](),
	"During":           reflect.TypeFor[During](),
	"Expect":           reflect.TypeFor[Expect](),
	"Explode":          reflect.TypeFor[Explode](),
	"Filter":           reflect.TypeFor[Filter](),
	"FirstRow":         reflect.TypeFor[FirstRow](),
	"Idle":             reflect.TypeFor[Idle](),
	"Inherit":          reflect.TypeFor[Inherit](),
	"Input":            reflect.TypeFor[Input](),
	"IntervalJoin":     reflect.TypeFor[IntervalJoin](),
	"Join":             reflect.TypeFor[Join](),
	"Lookup":           reflect.TypeFor[Lookup](),
	"LookupJoin":       reflect.TypeFor[LookupJoin](),
	"LookupTable":      reflect.TypeFor[LookupTable](),
	"Match":            reflect.TypeFor[Match](),
	"Materialize":      reflect.TypeFor[Materialize](),
	"Mirror":           reflect.TypeFor[Mirror](),
	"Normalize":        reflect.TypeFor[Normalize](),
	"OnlyDeclared":     reflect.TypeFor[OnlyDeclared](),
	"Over":             reflect.TypeFor[Over](),
	"Periods":          reflect.TypeFor[Periods](),
	"Project":          reflect.TypeFor[Project](),
	"Provenance":       reflect.TypeFor[Provenance](),
	"Repeat":           reflect.TypeFor[Repeat](),
	"Route":            reflect.TypeFor[Route](),
	"Sample":           reflect.TypeFor[Sample](),
	"Scan":             reflect.TypeFor[Scan](),
	"Script":           reflect.TypeFor[Script](),
	"Seed":             reflect.TypeFor[Seed](),
	"Sort":             reflect.TypeFor[Sort](),
	"Spread":           reflect.TypeFor[Spread](),
	"Stamp":            reflect.TypeFor[Stamp](),
	"TemporalJoin":     reflect.TypeFor[TemporalJoin](),
	"Throttle":         reflect.TypeFor[Throttle](),
	"TopN":             reflect.TypeFor[TopN](),
	"Union":            reflect.TypeFor[Union](),
	"Unnest":           reflect.TypeFor[Unnest](),
	"Updates":          reflect.TypeFor[Updates](),
	"Upserts":          reflect.TypeFor[Upserts](),
	"Values":           reflect.TypeFor[Values](),
	"Versions":         reflect.TypeFor[Versions](),
	"ViewSeed":         reflect.TypeFor[ViewSeed](),
	"Watermark":        reflect.TypeFor[Watermark](),
	"WindowJoin":       reflect.TypeFor[WindowJoin](),
	"Windows":          reflect.TypeFor[Windows](),
	"Write":            reflect.TypeFor[Write](),
}

// storedNames has the stored names of the operators, and those that fingerprints give to the targets of pointers.
var storedNames = func() map[reflect.Type]string {
	names := map[reflect.Type]string{
		reflect.TypeFor[Carry]():         "Carry",
		reflect.TypeFor[Continuation]():  "Continuation",
		reflect.TypeFor[EventTime]():     "EventTime",
		reflect.TypeFor[Expiry]():        "Expiry",
		reflect.TypeFor[Format]():        "Format",
		reflect.TypeFor[Request]():       "Request",
		reflect.TypeFor[RowQuery]():      "RowQuery",
		reflect.TypeFor[column.Schema](): "Schema",
		reflect.TypeFor[Window]():        "Window",
		reflect.TypeFor[Switch]():        "Switch",
		reflect.TypeFor[int64]():         "int64",
		reflect.TypeFor[string]():        "string",
	}
	for name, op := range storedOps {
		names[op] = name
	}
	return names
}()

// StoredName returns the name of an operator in stored plans, in fingerprints and in the names of nodes.
func StoredName(op Op) string { return storedNames[reflect.TypeOf(op)] }

// fieldName returns the stored name of a field, or "" if it has none.
func fieldName(f reflect.StructField) string { return f.Tag.Get("plan") }

// namesOfFields caches fieldNames by type, because parsing tags is slow.
var namesOfFields sync.Map

// fieldNames returns the fieldName of each field of a struct. The caller must not change them.
func fieldNames(of reflect.Type) []string {
	if names, ok := namesOfFields.Load(of); ok {
		return names.([]string)
	}
	names := make([]string, of.NumField())
	for i := range names {
		names[i] = fieldName(of.Field(i))
	}
	namesOfFields.Store(of, names)
	return names
}

// fieldIndex returns the position of the field with a stored name, or -1.
func fieldIndex(of reflect.Type, name string) int {
	if name == "" {
		return -1
	}
	return slices.Index(fieldNames(of), name)
}
