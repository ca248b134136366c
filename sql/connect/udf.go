package connect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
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

// declareUDF declares a function, if the user may run code. The name may be empty.
func (r *request) declareUDF(m *wire.UDF, name string) (syntax.Name, error) {
	if err := r.mayRunCode(r.ctx); err != nil {
		return nil, err
	}
	ofSession, s, err := frames.Declarations(m, name, r.config.given())
	if err != nil {
		return nil, err
	}
	if name == "" {
		if r.functions[s.Name.Name] != nil {
			return syntax.Name{s.Name}, nil
		}
		session, own := r.session, s.Name.Name
		r.lifetimes.objects[own] = func() {
			delete(session.functions, own)
			session.sql.ForgetFunction(own)
		}
	}
	if err := r.sql.DeclareFunction(ofSession); err != nil {
		return nil, wire.Unsupported("this UDF", classify(err).Message)
	}
	if r.functions == nil {
		r.functions = functions{}
	}
	r.functions[strings.ToLower(s.Name.Name)], r.resolver = s, nil
	return syntax.Name{s.Name}, nil
}
