package dialect

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A Kind says where a function can stand in a query.
type Kind uint8

// The kinds of functions. Package resolve binds the last three.
const (
	Scalar    Kind = iota // also of a name that no built-in function has
	Aggregate             // it may have OVER
	Window                // it must have OVER
	Generator             // it makes rows
	Special               // it is part of a clause, or has a syntax of its own
)

// A function is an entry of the catalog.
type function struct {
	names string // separated by blanks
	// args is the signature, such as "str string, len int, [pad string = ' ']". The types are the words of
	// parameterTypes, and one that ends in ... repeats. A default is for the manual, column names and calls with named
	// arguments; bind does not get it.
	args    string
	returns *column.Type // in Spark, if it is always the same
	result  string       // describes the type otherwise
	nulls   nullRule     // nil if the result and its parts are always nullable
	label   label        // nil if a column is named like the call
	doc     string       // one sentence
	example string       // a constant expression, whose result the manual shows

	// The rules of a table can call neither of these.
	notInSpark string // the one of the names that Spark lacks
	varies     bool   // the arguments do not determine the result

	// bind returns the value of a scalar call. If it is nil, the call is one of the kernel of its name.
	bind      func(c *call) value
	aggregate func(c *aggregateCall)
	ordered   bool   // the aggregate takes ORDER BY
	keywords  string // that may stand among the arguments, separated by commas
	// needsFirst is the number of leading arguments whose null makes Spark skip the next one, where the kernel does not.
	needsFirst int
	bytewise   bool // it also works on the bytes of binary values
	// rewrite changes the arguments before they are bound. There is at least one.
	rewrite func(args []syntax.Expr) []syntax.Expr

	// kernel is stored under each of the names. If it is nil, bind calls others, such as those of expr.Builtin.
	kernel  kernel
	kernels kernels // further ones
	flow    kernel  // what dynamic trees call under the names, where that is not kernel
	duck    string  // see DuckDB

	// These are derived when the catalog is built.
	kind Kind
	signature
}

// A family is a file of entries, and a section of the manual.
type family struct {
	title     string
	kind      Kind
	functions []*function
}

func families() []family {
	return []family{
		{"Conditions and nulls", Scalar, conditionalFunctions()},
		{"Strings", Scalar, textFunctions()},
		{"Patterns", Scalar, patternFunctions()},
		{"Number formats", Scalar, formatFunctions()},
		{"Encodings and URLs", Scalar, encodingFunctions()},
		{"Hashes", Scalar, hashFunctions()},
		{"Encryption", Scalar, encryptionFunctions()},
		{"Arithmetic", Scalar, arithmeticFunctions()},
		{"Rounding", Scalar, roundingFunctions()},
		{"Mathematics", Scalar, numberFunctions()},
		{"Bits", Scalar, append(bitFunctions(), bitmapFunctions()...)},
		{"Random values", Scalar, randomFunctions()},
		{"Dates", Scalar, dateFunctions()},
		{"Timestamps", Scalar, timeFunctions()},
		{"Intervals", Scalar, intervalFunctions()},
		{"Arrays", Scalar, arrayFunctions()},
		{"Maps and structs", Scalar, mapFunctions()},
		{"Higher-order functions", Scalar, higherOrderFunctions()},
		{"JSON text", Scalar, jsonFunctions()},
		{"JSON, CSV and Avro records", Scalar, append(recordFunctions(), avroFunctions()...)},
		{"Variants", Scalar, variantFunctions()},
		{"XML", Scalar, xmlFunctions()},
		{"Vectors", Scalar, vectorFunctions()},
		{"Aggregate functions", Aggregate, append(aggregateFunctions(), bitmapAggregates()...)},
		{"Statistics", Aggregate, statisticalFunctions()},
		{"Window functions", Window, windowFunctions()},
		{"Generators", Generator, generatorFunctions()},
		{"Special forms", Special, specialForms()},
		{"Functions of flows only", Special, flowFunctions()},
	}
}

// An index has the catalog by names.
type index struct {
	functions      map[string]*function
	kernels, flows expr.Functions
	reserved       map[string]bool
}

// The entries refer to the binder, which refers to them, so an initializer cannot build the index.
var (
	indexOnce sync.Once
	indexed   index
)

func catalog() *index {
	indexOnce.Do(indexed.build)
	return &indexed
}

func (x *index) build() {
	*x = index{map[string]*function{}, expr.Builtin(), expr.Functions{}, map[string]bool{}}
	x.addKernels(operatorKernels())
	x.addKernels(castKernels())
	x.addKernels(zoneKernels())
	x.addKernels(legacyKernels())
	for _, family := range families() {
		for _, f := range family.functions {
			f.kind, f.signature = family.kind, parseSignature(f.args)
			x.addKernels(f.kernels)
			for name := range strings.FieldsSeq(f.names) {
				x.functions[name] = f
				if f.kernel != nil {
					x.kernels[name] = f.kernel(name)
				}
			}
		}
	}
	for name := range strings.FieldsSeq(flowNames) {
		x.flows[name], x.reserved[name] = x.kernels[name], true
		if flow := x.functions[name].flow; flow != nil {
			x.flows[name] = flow(name)
			x.kernels[name] = cmp.Or(x.kernels[name], x.flows[name])
		}
	}
	for name := range strings.FieldsSeq(jobNames) {
		x.reserved[name] = true
	}
}

func (x *index) addKernels(all kernels) {
	for name, k := range all {
		x.kernels[name] = k(name)
	}
}

// Kernels returns all that bound expressions and stored plans call, by name. The caller must not change the map.
func Kernels() expr.Functions { return catalog().kernels }

// IsBuiltin reports whether users cannot declare a function of a name. Any other built-in function yields to theirs,
// so that adding one breaks no job.
func IsBuiltin(name string) bool { return catalog().reserved[strings.ToLower(name)] }

// FunctionNames returns the names of the built-in functions, sorted.
func FunctionNames() []string { return slices.Sorted(maps.Keys(catalog().functions)) }

// KindOf returns the kind of the function that a name means.
func (s Scope) KindOf(name syntax.Name) Kind {
	key := strings.ToLower(name.String())
	if f := catalog().functions[key]; f != nil && s.Functions[key] == nil {
		return f.kind
	}
	if f := s.Functions[key]; isGeneric(f) && f.External().Aggregates {
		return Aggregate
	}
	return Scalar
}

// IsAggregate reports whether a name means an aggregate function.
func (s Scope) IsAggregate(name syntax.Name) bool { return s.KindOf(name) == Aggregate }

// DuckDB returns the forms in which DuckDB computes exactly what a kernel does, such as "trim({string}, ' ')". Each
// argument has a placeholder, in their order, that says what it must be:
//
//	{string}    a string
//	{ascii}     a string, in the rows in which it has only ASCII characters
//	{positive}  a constant positive integer
//	{date}      a date
//	{time}      a date or a timestamp, which the form gets as a timestamp without a zone
func DuckDB(kernel string) []string {
	if f := catalog().functions[kernel]; f != nil && f.duck != "" {
		return strings.Split(f.duck, "; ")
	}
	return nil
}

func (f *function) isScalar() bool { return f != nil && (f.kind == Scalar || f.bind != nil) }
