package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/web/sqlproc"
)

func (s *server) sqlOperations() []operation {
	return []operation{
		{name: "RunSQL", route: "POST /sql", role: token.Analyst, viewer: everything, verbatim: true,
			maxBytes: 1 << 20, handler: withBody(s.runSQL),
			fails:   []api.Code{api.InvalidSource, api.NotFound, api.Conflict, api.Timeout},
			summary: "Run one SQL statement on the lake with the caller's rights"},
		{name: "FollowSQL", route: "POST /sql/follow", role: token.Operator, verbatim: true,
			maxBytes: 1 << 20, fails: []api.Code{api.InvalidSource, api.NotFound, api.Timeout},
			handler: handler{body: reflect.TypeFor[api.FollowRequest](), out: reflect.TypeFor[*api.QueryStream](), serve: s.followSQL},
			summary: "Follow the changes of a streaming query with the caller's rights"},
	}
}

// The timeouts of a statement, in seconds.
const (
	defaultSQLTimeout = 60
	maxSQLTimeout     = 600
	sqlStartTimeout   = 30 // for the process to start and end, in addition
)

func (s *server) runSQL(r *http.Request, in api.SQLRequest) (result api.SQLResult, err error) {
	project, err := s.sqlProject(r.Context(), in.Project)
	if err := cmp.Or(err, project.complete(&in)); err != nil {
		return result, err
	}
	grammar, known := sqlproc.Grammars[in.Dialect]
	if !known {
		return result, api.Errorf(api.InvalidRequest, "there is no dialect %.50q: use duckdb, spark or flink", in.Dialect)
	}
	note(r, "statement", withoutStrings(in.Statement, grammar))
	if err := cmp.Or(inRange("limit", in.Limit, maxRows), inRange("timeout_seconds", in.Timeout, maxSQLTimeout)); err != nil {
		return result, err
	}
	if n := len(syntax.Split(in.Statement, grammar)); n != 1 {
		return result, api.Errorf(api.InvalidRequest, "the text has %d statements: run one at a time", n)
	}
	in.Limit, in.Timeout = cmp.Or(in.Limit, defaultPage), cmp.Or(in.Timeout, defaultSQLTimeout)
	functions, err := s.functionsFor(r, project, in.Statement, grammar)
	if err != nil {
		return result, err
	}
	if err := s.statements.enter(maxStatements, "SQL statements"); err != nil {
		return result, err
	}
	defer s.statements.leave()
	err = s.within(r, time.Duration(in.Timeout+sqlStartTimeout)*time.Second, func(ctx context.Context) error {
		req, err := s.sqlRequest(r, in)
		if err == nil {
			req.Functions = functions
			result, err = sqlproc.Run(ctx, s.cluster.Offload, req)
		}
		return err
	})
	return result, err
}

// sqlRequest adds what the PostgreSQL server would ask the cluster for.
func (s *server) sqlRequest(r *http.Request, in api.SQLRequest) (req sqlproc.Request, err error) {
	req = sqlproc.Request{SQLRequest: in, Person: s.person(r)}
	req.Who = cmp.Or(req.Person.Name, "anyone") + "@" + r.RemoteAddr
	if s.tokens.Secret != "" {
		req.IDs = s.tokens.IDs()
	}
	if !req.Person.Viewer {
		req.Kafka = s.cluster.ProjectService.KafkaSettings(r.Context())
	}
	written, err := s.sinks(r)
	for _, sink := range written.Sinks {
		req.Sinks = append(req.Sinks, catalog.Sink(sink))
	}
	return req, err
}

// withoutStrings returns the start of a statement for the audit log. It leaves out strings, numbers, URLs and
// comments, which may have passwords or personal data.
func withoutStrings(statement string, grammar syntax.Dialect) string {
	var words []string
	for t := range syntax.Tokens(statement, grammar) {
		if t.Kind == syntax.EndToken || len(words) == 200 {
			break
		}
		word := t.Of(statement)
		if t.Kind == syntax.StringToken || t.Kind == syntax.UnclosedToken || strings.Contains(word, "://") {
			word = "'…'"
		} else if t.Kind == syntax.NumberToken {
			word = "…"
		}
		words = append(words, word)
	}
	return fmt.Sprintf("%.500s", strings.Join(words, " "))
}
