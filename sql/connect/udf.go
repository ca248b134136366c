package connect

import (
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

// Function implements frames.Env. The name follows from the function alone, so that equal scripts make equal jobs.
func (r *request) Function(m *wire.UDF) (syntax.Name, error) {
	s, err := r.udfDeclaration(m)
	if err != nil {
		return nil, err
	}
	s.Name.Name = fmt.Sprintf("udf_%.8x", sha256.Sum256([]byte(syntax.Print(s, syntax.Spark))))
	if r.functions[s.Name.Name] == nil {
		err = r.declareUDF(s)
		session, name := r.session, s.Name.Name
		r.lifetimes.objects[name] = func() {
			delete(session.functions, name)
			session.sql.ForgetFunction(name)
		}
	}
	return syntax.Name{s.Name}, err
}

// registerFunction is spark.udf.register.
func (r *request) registerFunction(m *wire.UDF) error {
	s, err := r.udfDeclaration(m)
	if err != nil {
		return err
	}
	s.Name = syntax.Ident{Name: m.FunctionName, Quoted: true}
	return r.declareUDF(s)
}

func (r *request) declareUDF(s *syntax.CreateFunction) error {
	if err := r.sql.DeclareFunction(s); err != nil {
		return wire.Unsupported("this UDF", classify(err).Message)
	}
	if r.functions == nil {
		r.functions = functions{}
	}
	r.functions[strings.ToLower(s.Name.Name)], r.resolver = s, nil
	return nil
}

// udfDeclaration returns a declaration without a name, if the user may run code.
func (r *request) udfDeclaration(m *wire.UDF) (*syntax.CreateFunction, error) {
	if err := r.mayRunCode(r.ctx); err != nil {
		return nil, err
	}
	p := m.PythonUDF
	if p == nil || p.OutputType == nil {
		return nil, wire.Errorf(wire.InvalidPlanInput, "", "the plan lacks the function %s", m.FunctionName)
	}
	returns, err := frames.Type(p.OutputType)
	switch shape := udf.ShapeOf(p.EvalType); {
	case err != nil:
		return nil, err
	case shape == udf.UnknownShape:
		return nil, wire.Unsupported(fmt.Sprint("UDFs of the evaluation type ", p.EvalType), wire.UseSpark)
	case shape == udf.GroupToRows:
		returns = column.ListOf(returns)
	}
	isOff := func(key string) bool {
		value, _ := r.config.get(key)
		return strings.EqualFold(value, "false")
	}
	body, err := json.Marshal(udf.PySpark{
		Name: m.FunctionName, EvalType: p.EvalType, Python: p.PythonVer, Pickle: p.Command,
		Unsafe:     isOff("spark.sql.execution.pandas.convertToArrowArraySafely"),
		Bytearrays: isOff("spark.sql.execution.pyspark.binaryAsBytes"),
	})
	if err != nil {
		return nil, err
	}
	s := &syntax.CreateFunction{Replace: true, PySpark: true, Deterministic: m.Deterministic, Inline: true}
	s.Body = &syntax.Literal{Kind: syntax.String, Value: string(body)}
	s.Returns, err = syntax.ParseType(frames.NullableText(returns), syntax.Spark)
	return s, err
}
