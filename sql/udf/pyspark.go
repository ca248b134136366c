package udf

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// PySparkVersion is that of the client which Weir installs.
const PySparkVersion = "4.2.0"

// DeltaPackage has DeltaTable. It is installed without its requirements, which would replace the client.
const DeltaPackage = "delta-spark==4.4.0"

// sparkRequirement matches the lines of a requirements file that would replace the client.
const sparkRequirement = `(?mi)^(pyspark([-_](client|connect))?|delta[-_]spark)([ \[<=>~!;@].*)?\n`

// WithPySpark adds the client to a project's requirements, in place of any other PySpark.
func WithPySpark(requirements string) string {
	others := regexp.MustCompile(sparkRequirement).ReplaceAllString(requirements, "")
	return others + "pyspark-client==" + PySparkVersion + "\npandas>=2.2,<3"
}

// PySpark is a UDF of a script. Its JSON is the body of CREATE FUNCTION .. LANGUAGE PYSPARK, and is part of packs.
type PySpark struct {
	Name     string `json:"name"`      // in the script, for messages and the names of columns
	EvalType int32  `json:"eval_type"` // PySpark's number for the kind of function
	Python   string `json:"python"`    // the version that made the pickle, such as 3.11
	Pickle   []byte `json:"pickle"`    // of the function and the type of its result

	Unsafe     bool `json:"unsafe,omitempty"`     // results may lose digits on the way to their type
	Bytearrays bool `json:"bytearrays,omitempty"` // binary arguments are bytearrays

	Script      map[string]any    `json:"script,omitempty"`      // its folders and local modules, for worker/script.py
	Files       string            `json:"files,omitempty"`       // spark.files
	Environment map[string]string `json:"environment,omitempty"` // may have secrets, so no job has it
}

// A Shape says what a kind of UDF gets and returns.
type Shape uint8

// The shapes of UDFs.
const (
	UnknownShape Shape = iota
	RowToValue
	GroupToValue
	GroupToRows // it takes a struct and then the keys of the group, and returns an array of structs
)

// ShapeOf returns the shape of an EvalType. KINDS in worker/spark.py has the same numbers.
func ShapeOf(evalType int32) Shape {
	switch evalType {
	case 100, 101, 200, 204, 250, 251:
		return RowToValue
	case 202, 217, 252, 254:
		return GroupToValue
	case 201, 205, 207, 209, 215, 216:
		return GroupToRows
	}
	return UnknownShape
}

const pySparkPrefix = "pyspark."

// stem returns the part of the function's ID that does not depend on its pickle.
func (p *PySpark) stem() string {
	return pySparkPrefix + strings.ToLower(regexp.MustCompile(`\W`).ReplaceAllString(p.Name, ""))
}

// WithoutPickles returns the text of an expression without the versions of the UDFs of PySpark that it calls. A pickle
// has line numbers, paths and random ids, so the version changes although the function does not.
func WithoutPickles(text string) string {
	if !strings.Contains(text, pySparkPrefix) {
		return text
	}
	return regexp.MustCompile(`(pyspark\.\w*)#[0-9a-f]{16}`).ReplaceAllString(text, "$1")
}

func (p *PySpark) aggregates() bool { return ShapeOf(p.EvalType) != RowToValue }

func pySparkOf(s *syntax.CreateFunction) (*PySpark, *syntax.Error) {
	if s.Parameters != nil || s.Handler != nil || s.Strict {
		return nil, mistake(&s.Name,
			"a function of PySpark has no parameters, HANDLER or RETURNS NULL ON NULL INPUT: write LANGUAGE PYTHON")
	}
	p, r := new(PySpark), json.NewDecoder(strings.NewReader(s.Body.Value))
	r.DisallowUnknownFields()
	if r.Decode(p) != nil || r.More() || ShapeOf(p.EvalType) == UnknownShape {
		return nil, mistake(s.Body, "this is no UDF that this version of Weir made of a script: write LANGUAGE PYTHON")
	}
	return p, nil
}
