package connect

import (
	"cmp"
	"hash/crc32"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

func (c *call) analyze(m *wire.AnalyzePlanRequest) error {
	s, err := c.session(m.SessionID, m.ClientObservedServerSideSessionID)
	if err != nil {
		return err
	}
	out := &wire.AnalyzePlanResponse{SessionID: s.key.id, ServerSideSessionID: s.serverID}
	switch {
	case m.SparkVersion != nil:
		out.SparkVersion = &wire.VersionResult{Version: wire.SparkVersion}
	case m.DDLParse != nil:
		t, err := frames.ParseType(m.DDLParse.DDLString)
		if err != nil {
			return err
		}
		out.DDLParse = &wire.DDLParseResult{Parsed: frames.DataType(t)}
	case m.JSONToDDL != nil:
		t, err := frames.ParseType(m.JSONToDDL.JSONString)
		if err != nil {
			return err
		}
		out.JSONToDDL = &wire.DDL{DDLString: frames.DDL(t.Fields)}
	default:
		if err := s.checkZone(); err != nil {
			return err
		}
		if err := s.do(c.Context(), func(r *request) error { return r.analyze(m, out) }); err != nil {
			return err
		}
	}
	return c.SendMsg(out)
}

func (r *request) analyze(m *wire.AnalyzePlanRequest, out *wire.AnalyzePlanResponse) error {
	var plan *wire.Plan
	switch of := cmp.Or(m.Schema, m.IsLocal, m.IsStreaming, m.InputFiles, m.SemanticHash); {
	case m.Persist != nil || m.Unpersist != nil || m.GetStorageLevel != nil:
		return r.persistence(m, out)
	case m.Explain != nil:
		plan = m.Explain.Plan
	case m.SameSemantics != nil:
		plan = m.SameSemantics.TargetPlan
	case of != nil:
		plan = of.Plan
	}
	f, err := r.frameOfPlan(plan)
	if err != nil {
		return err
	}
	switch {
	case m.Schema != nil:
		out.Schema = &wire.SchemaResult{Schema: frames.DataType(column.StructOf(f.Fields...))}
	case m.IsLocal != nil:
		out.IsLocal = &wire.IsLocalResult{IsLocal: plan.Root.LocalRelation != nil}
	case m.IsStreaming != nil:
		out.IsStreaming = &wire.IsStreamingResult{IsStreaming: f.Streaming}
	case m.InputFiles != nil:
		out.InputFiles = &wire.InputFilesResult{}
		out.InputFiles.Files, err = r.inputFiles(f)
	case m.Explain != nil:
		out.Explain = &wire.ExplainResult{}
		out.Explain.ExplainString, err = r.explain(f)
	case m.SemanticHash != nil:
		out.SemanticHash = &wire.Result[int32]{Result: int32(crc32.ChecksumIEEE([]byte(canonical(f))))}
	default:
		other, err := r.frameOfPlan(m.SameSemantics.OtherPlan)
		out.SameSemantics = &wire.Result[bool]{Result: err == nil && canonical(f) == canonical(other)}
		return err
	}
	return err
}

// frameOfPlan takes a new translator, so that equal plans get equal inner names.
func (r *request) frameOfPlan(plan *wire.Plan) (*frames.Frame, error) {
	if plan == nil || plan.Root == nil {
		return nil, errNoPlan
	}
	r.frames = frames.New(r)
	return r.frames.Relation(plan.Root)
}

// canonical returns the SQL of a DataFrame without the names of its result.
func canonical(f *frames.Frame) string {
	q := syntax.Rewrite(f.Query, func(n syntax.Node) syntax.Node { return n })
	if top, ok := q.Body.(*syntax.Select); ok && q.OrderBy == nil {
		for _, item := range top.Items {
			item.Alias = syntax.Ident{}
		}
	}
	return syntax.Print(q, syntax.Spark)
}

// explain returns the SQL of a DataFrame and, unless it is a stream, DuckDB's plan.
func (r *request) explain(f *frames.Frame) (string, error) {
	query := syntax.Print(f.Query, syntax.Spark)
	text := "== SQL ==\n" + query + "\n"
	if f.Streaming {
		return text, nil
	}
	var out sql.Result
	if err := r.runText("EXPLAIN "+query, &out); err != nil {
		return "", err
	}
	plan, err := r.allRows(&out)
	if err != nil {
		return "", err
	}
	parts := []string{"== Physical Plan =="}
	for i := range plan.Len {
		parts = append(parts, plan.Columns[len(plan.Columns)-1].StringAt(i))
	}
	return strings.Join(append(parts, text), "\n"), nil
}
