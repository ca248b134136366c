package frames

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/udf"
)

// Declarations returns the statement that declares a UDF in a session with some settings, and the one for a job.
// Without a name, it gets one that follows from the function alone, so that equal scripts make equal jobs.
func Declarations(
	m *wire.UDF, name string, settings map[string]string,
) (ofSession, ofJob *syntax.CreateFunction, _ error) {
	if m.PythonUDF == nil || m.PythonUDF.OutputType == nil {
		return nil, nil, wire.Errorf(wire.InvalidPlanInput, "", "the plan lacks the function %s", m.FunctionName)
	}
	returns, typeErr := udfResult(m.PythonUDF)
	sessionBody, jobBody, bodyErr := udfBodies(m, settings)
	if err := cmp.Or(typeErr, bodyErr); err != nil {
		return nil, nil, err
	}
	s := syntax.CreateFunction{Replace: true, PySpark: true, Deterministic: m.Deterministic, Inline: true}
	s.Name, s.Returns = syntax.Ident{Name: name, Quoted: name != ""}, returns
	s.Body = &syntax.Literal{Kind: syntax.String, Value: string(jobBody)}
	if name == "" {
		s.Name.Name = fmt.Sprintf("udf_%.8x", sha256.Sum256([]byte(syntax.Print(&s, syntax.Spark))))
	}
	ofSession = new(s)
	ofSession.Body = &syntax.Literal{Kind: syntax.String, Value: string(sessionBody)}
	return ofSession, &s, nil
}

func udfResult(p *wire.PythonUDF) (*syntax.Type, error) {
	returns, err := Type(p.OutputType)
	shape := udf.ShapeOf(p.EvalType)
	switch {
	case err != nil:
		return nil, err
	case shape == udf.UnknownShape:
		return nil, wire.Unsupported(fmt.Sprint("UDFs of the evaluation type ", p.EvalType), wire.UseSpark)
	}
	text := NullableText(returns)
	if returns.Kind == column.KindStruct && len(returns.Fields) == 0 { // of foreach and foreachPartition
		text = "struct<nothing: boolean>"
	}
	if shape == udf.GroupToRows {
		text = "array<" + text + ">"
	}
	return syntax.ParseType(text, syntax.Spark)
}

// udfBodies returns the body of a declaration with the script's environment variables, and without them.
func udfBodies(m *wire.UDF, settings map[string]string) (ofSession, ofJob []byte, err error) {
	p := udf.PySpark{Environment: map[string]string{}}
	pickle := m.PythonUDF.Command
	// A pickle ends with a dot. weir run adds a line of JSON.
	if end := bytes.LastIndexByte(pickle, '\n'); end >= 0 && bytes.HasSuffix(pickle, []byte("}")) {
		if err := json.Unmarshal(pickle[end:], &p); err != nil || p.Environment == nil {
			return nil, nil, wire.Errorf(wire.InvalidPlanInput, "", "the function %s is no pickle", m.FunctionName)
		}
		pickle = pickle[:end]
	}
	p.Name, p.EvalType, p.Python, p.Pickle = m.FunctionName, m.PythonUDF.EvalType, m.PythonUDF.PythonVer, pickle
	p.Files = settings["spark.files"]
	p.Unsafe = strings.EqualFold(settings["spark.sql.execution.pandas.convertToArrowArraySafely"], "false")
	p.Bytearrays = strings.EqualFold(settings["spark.sql.execution.pyspark.binaryAsBytes"], "false")
	for key, value := range settings {
		if name, ok := strings.CutPrefix(key, "spark.executorEnv."); ok {
			p.Environment[name] = value
		}
	}
	ofSession, sessionErr := json.Marshal(p)
	p.Environment = nil
	ofJob, jobErr := json.Marshal(p)
	return ofSession, ofJob, cmp.Or(sessionErr, jobErr)
}
