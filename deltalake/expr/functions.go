package expr

import (
	"maps"

	"github.com/weirstream/weir/deltalake/column"
)

// A Function is what an expression can call by name.
type Function struct {
	Least, Most int                             // arguments
	Type        *column.Type                    // of its values; nil: that of its arguments
	TypeOf      func(args []*Expr) *column.Type // instead of Type, where they decide
	Nulls       bool                            // it is called with null arguments too; others are null with one of them
	Nested      bool                            // it takes arrays and objects too; others refuse them
	Volatile    bool                            // its result may change from call to call, as the time does

	// ExactVariants is for a function of OfColumns. JSON's null stays a value in the columns that it reads and in its
	// result; see column.Variant.ExactScalar.
	ExactVariants bool

	// Row computes one row. It keeps nothing. Unless the function is Volatile, it has the same
	// answer for the same arguments, as it is called only once for arguments that are constant.
	Row func(args []column.Scalar, mode Mode) (column.Scalar, error)

	kernel func(args []*column.Type, returns *column.Type) *Kernel // see WithKernels
	owner  *Function                                               // that kernel belongs to

	external *External               // computes it in place of Row
	columns  func(*ColumnCall) error // does too; see OfColumns
}

// Functions are those that expressions can call, by their names in small letters.
type Functions map[string]*Function

// Builtin returns the functions of Spark's SQL that Delta's constraints and generated
// columns use. The caller may add to them.
func Builtin() Functions { return maps.Clone(builtin) }
