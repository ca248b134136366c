package flowjob

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

const (
	maxRequestRetries     = 30
	maxRequestConcurrency = 1000
)

var requestSettings = []Setting{
	{Name: "url", Required: true, Doc: "the URL, in whose path and query {column} stands for that column's value"},
	{Name: "method", Type: spec.Choice, Choices: []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"}, Doc: "GET by default, or POST if there is a body"},
	{Name: "body", Doc: "the column that is sent as the body, or \"*\" for the row as a JSON object"},
	{Name: "content_type", Doc: "the content type of the body; application/json by default"},
	{Name: "headers", Type: spec.Map, Secret: true, Doc: "extra request headers"},
	{Name: "header_columns", Type: spec.ColumnMap, Doc: "headers whose values come from columns: {X-Shop: shop}"},
	{Name: "add", Type: Fields, Choices: typeNames, Doc: "the fields of a JSON response that become columns, with their types"},
	{Name: "text", Doc: "a new column for the body of the response"},
	{Name: "status", Doc: "a new column for the status; with it, no status is an error"},
	{Name: "bearer", Secret: true, Doc: "a bearer token"},
	{Name: "user", Doc: "the user for basic authentication"},
	{Name: "password", Secret: true, Doc: "the user's password"},
	{Name: "oauth2", Type: Block, Doc: "OAuth 2.0 client credentials", Options: []Setting{
		{Name: "token_url", Required: true, Doc: "the URL that issues tokens"},
		{Name: "client_id", Required: true, Doc: "the client's ID"},
		{Name: "client_secret", Required: true, Secret: true, Doc: "the client's secret"},
		{Name: "scopes", Type: List, Doc: "the scopes of the token"},
	}},
	{Name: "retries", Type: Whole, Doc: "how often a request is repeated after a transient failure; as errors.retry says, or 4"},
	{Name: "concurrency", Type: Whole, Min: 1, Doc: "the requests that a subtask has in flight; 8 by default"},
	{Name: "timeout", Type: Span, Doc: "the time limit for one request with its response; 30s by default"},
	{Name: "max_bytes", Type: spec.Size, Min: 1, Doc: "the size limit of a response; 1MiB by default"},
}

// A request sends an HTTP request or a query for each row, and adds columns from the response.
type request struct {
	*Settings
	op plan.Lookup
}

func readRequest(x *step) action {
	s := x.block()
	r := &plan.Request{
		Method: cmp.Or(s.Text("method"), "GET"), Body: s.Text("body"), Text: s.Text("text"), Status: s.Text("status"),
		URLColumns: webrequest.Columns(s.Text("url")), Headers: requestHeaders(s, "headers"), HeaderColumns: requestHeaders(s, "header_columns"),
		User: s.Text("user"), Password: s.Text("password"), Scopes: s.List("oauth2.scopes"),
		TokenURL: s.Text("oauth2.token_url"), ClientID: s.Text("oauth2.client_id"), ClientSecret: s.Text("oauth2.client_secret"),
		Retries: s.Whole("retries", -1), Concurrency: s.Whole("concurrency", 8), Timeout: s.Span("timeout", 30*time.Second), MaxBytes: 1 << 20,
	}
	if size, err := spi.ParseSize(s.Text("max_bytes")); err == nil {
		r.MaxBytes = size
	}
	if r.Body != "" {
		r.Method, r.ContentType = cmp.Or(s.Text("method"), "POST"), cmp.Or(s.Text("content_type"), "application/json")
	}
	checkRequest(s, r)
	op := plan.Lookup{URL: s.Text("url"), Bearer: s.Text("bearer"), Add: x.fields(s.nodes["add"]), Request: r}
	if r.Text != "" {
		op.Add = append(op.Add, column.Col(r.Text, column.Of(column.KindString)))
	}
	if r.Status != "" {
		for i := range op.Add { // an error response has none of the fields
			op.Add[i].Nullable = true
		}
		op.Add = append(op.Add, column.Col(r.Status, column.Of(column.KindLong)))
	}
	return request{s, op}
}

var (
	headerName    = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]+$")
	derivedHeader = []string{"Host", "Content-Length", "Transfer-Encoding"}
)

func requestHeaders(s *Settings, setting string) map[string]string {
	for name := range s.values.Entries(setting) {
		if !headerName.MatchString(name) || column.ContainsFold(derivedHeader, name) {
			s.Fault(setting+"."+name, "%q is not a header that can be set: want a name such as X-Api-Key", name)
		}
	}
	return maps.Collect(s.values.Entries(setting))
}

func checkRequest(s *Settings, r *plan.Request) {
	if _, err := webrequest.ParseTemplate(s.Text("url")); err != nil {
		s.Fault("url", "%v", err)
	}
	logins := slices.DeleteFunc([]string{"bearer", "user", "oauth2"}, func(name string) bool { return !s.Has(name) })
	switch {
	case len(logins) > 1:
		s.Fault(logins[1], "there are several ways to log in: keep one of bearer, user and oauth2")
	case s.Has("password") && !s.Has("user"):
		s.Fault("password", "password needs user")
	case s.Has("content_type") && r.Body == "":
		s.Fault("content_type", "content_type needs body")
	case r.Retries > maxRequestRetries:
		s.Fault("retries", "retries can be at most %d", maxRequestRetries)
	case r.Concurrency > maxRequestConcurrency:
		s.Fault("concurrency", "concurrency can be at most %d", maxRequestConcurrency)
	}
}

func (r request) demand(d *demand) {
	if r.op.Request != nil && r.op.Request.Body == plan.WholeRow {
		d.all()
	}
	d.columns(r.op.Reads())
	for _, f := range r.op.Add {
		d.define(f.Name)
	}
}

func (r request) plan(s *step, in *shape) *shape {
	ok := s.clean(func() {
		for _, name := range r.op.Reads() {
			r.hasColumn("", name, in)
		}
		for _, f := range r.op.Add {
			if in.has(f.Name) {
				r.Fault("", "the rows have a column %s already: drop or rename it first", f.Name)
			}
		}
	})
	if !ok {
		return nil
	}
	return in.with(s.node(r.op, in))
}
