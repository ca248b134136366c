package dataflow

// A StateLayout is what a reader of an operator's keyed state must know besides its StateInfos, if it does not have
// the job's code. The engine does not use it.
type StateLayout struct {
	Key      KeyType  `json:"key"`
	Expiring []string `json:"expiring,omitempty"` // the states that have a TTL
	// SQLKey is the struct of the columns whose values Key encodes, with primitive Delta types. It may be nil.
	SQLKey *KeyType `json:"sql_key,omitempty"`
}

// A KeyType describes the keys of an operator, or a part of them.
type KeyType struct {
	Name   string `json:"name,omitempty"`    // of a flow's column, or of a field by its tag
	GoName string `json:"go_name,omitempty"` // of a field that has no tag
	// Kind is one of the constants below, or the Go name of bool, string or an integer type with its size. The Kind
	// of a flow's column is a primitive Delta type, or KeyAny.
	Kind   string    `json:"kind"`
	Len    int       `json:"len,omitempty"`    // of an array
	Fields []KeyType `json:"fields,omitempty"` // an array has one, its element
}

// The kinds of a KeyType that are no Go or Delta types.
const (
	KeyStruct  = "struct"
	KeyArray   = "array"
	KeyDecimal = "decimal"
	KeyColumns = "columns" // the key of a flow
	KeyAny     = "any"     // a column of a flow without a declared type
)

// NormalizedKeys is the StateInfo.Key of the first state of an operator that normalizes its keys.
const NormalizedKeys = "normalized"
