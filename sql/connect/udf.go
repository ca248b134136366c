package connect

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/udf"
)

// functions has the Python functions of a session, by their names in lower case. Only a worker unpickles them.
type functions map[string]*syntax.CreateFunction

// declarations returns those of the functions that a tree calls, for the script of a job.
func (f functions) declarations(tree syntax.Node) (all []syntax.Statement) {
	syntax.Walk(tree, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok {
			s := f[strings.ToLower(call.Name.String())]
			if s != nil && !slices.Contains(all, syntax.Statement(s)) {
				all = append(all, s)
			}
		}
		return true
	})
	return all
}

// Function implements frames.Env.
func (r *request) Function(m *wire.UDF) (syntax.Name, error) { return r.declareUDF(m, "") }

// registerFunction is spark.udf.register.
func (r *request) registerFunction(m *wire.UDF) error {
	_, err := r.declareUDF(m, m.FunctionName)
	if err == nil {
		r.history.register(m)
	}
	return err
}

// declareUDF declares a function, if the user may run code. Without a name, it gets one that follows from the function
// alone, so that equal scripts make equal jobs.
func (r *request) declareUDF(m *wire.UDF, name string) (syntax.Name, error) {
	if err := r.mayRunCode(r.ctx); err != nil {
		return nil, err
	}
	if m.PythonUDF == nil || m.PythonUDF.OutputType == nil {
		return nil, wire.Errorf(wire.InvalidPlanInput, "", "the plan lacks the function %s", m.FunctionName)
	}
	returns, typeErr := udfResult(m.PythonUDF)
	sessionBody, jobBody, bodyErr := r.udfBodies(m)
	if err := cmp.Or(typeErr, bodyErr); err != nil {
		return nil, err
	}
	s := &syntax.CreateFunction{Replace: true, PySpark: true, Deterministic: m.Deterministic, Inline: true}
	s.Name, s.Returns = syntax.Ident{Name: name, Quoted: name != ""}, returns
	s.Body = &syntax.Literal{Kind: syntax.String, Value: string(jobBody)}
	if name == "" {
		s.Name.Name = fmt.Sprintf("udf_%.8x", sha256.Sum256([]byte(syntax.Print(s, syntax.Spark))))
		if r.functions[s.Name.Name] != nil {
			return syntax.Name{s.Name}, nil
		}
		session, own := r.session, s.Name.Name
		r.lifetimes.objects[own] = func() {
			delete(session.functions, own)
			session.sql.ForgetFunction(own)
		}
	}
	ofSession := *s
	ofSession.Body = &syntax.Literal{Kind: syntax.String, Value: string(sessionBody)}
	if err := r.sql.DeclareFunction(&ofSession); err != nil {
		return nil, wire.Unsupported("this UDF", classify(err).Message)
	}
	if r.functions == nil {
		r.functions = functions{}
	}
	r.functions[strings.ToLower(s.Name.Name)], r.resolver = s, nil
	return syntax.Name{s.Name}, nil
}

func udfResult(p *wire.PythonUDF) (*syntax.Type, error) {
	returns, err := frames.Type(p.OutputType)
	shape := udf.ShapeOf(p.EvalType)
	switch {
	case err != nil:
		return nil, err
	case shape == udf.UnknownShape:
		return nil, wire.Unsupported(fmt.Sprint("UDFs of the evaluation type ", p.EvalType), wire.UseSpark)
	}
	text := frames.NullableText(returns)
	if returns.Kind == column.KindStruct && len(returns.Fields) == 0 { // of foreach and foreachPartition
		text = "struct<nothing: boolean>"
	}
	if shape == udf.GroupToRows {
		text = "array<" + text + ">"
	}
	return syntax.ParseType(text, syntax.Spark)
}

// udfBodies returns the body of a declaration with the script's environment variables, and without them.
func (r *request) udfBodies(m *wire.UDF) (ofSession, ofJob []byte, err error) {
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
	settings := r.config.given()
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
