package external

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file implements the flow step that sends an HTTP request for each row. The URL, headers and body are filled in
// from the row's columns. The fields of a JSON response, its text and its status can become new columns.
//
// How a failure is handled depends on its cause:
//   - Network errors and transient statuses are retried with backoff, which honors Retry-After. When no try is
//     left, the job fails, unless its error policy has retries and makes the row a bad record.
//   - Errors that every row would meet (401, 403, a redirect that is not followed) fail the job.
//   - Other error statuses and unreadable responses make the row a bad record. But 404 and 410 yield nulls if the step
//     reads JSON fields, and a step with a status column accepts every final status.
//
// Requests are sent at least once. One that may write has an Idempotency-Key: see request_key.go.

const (
	// The retry policy of a step if neither it nor the job has one.
	defaultRetries = 4
	initialBackoff = 250 * time.Millisecond
	maxBackoff     = time.Minute
)

// A requester sends the request of each row.
type requester struct {
	plan.Request
	address    string
	template   *webrequest.Template
	header     http.Header
	client     *http.Client
	authorize  func(*http.Request) // adds the user's headers and bearer token
	password   credential
	tokens     func(context.Context) *webrequest.Tokens
	policy     retry.Policy
	rejectsRow bool           // a row whose last try fails becomes a bad record
	added      *column.Schema // the columns that the step adds, all nullable
	fields     *column.Schema // those of added that come from a JSON response
}

// A response is an HTTP response that has been read. Its body is cut at MaxBytes+1, so that an oversized one is
// noticed.
type response struct {
	status int
	header http.Header
	body   []byte
}

func (r *response) statusError() error {
	return fmt.Errorf("the server answers %d %s (%.200q)", r.status, http.StatusText(r.status), secret.Redact(string(r.body)))
}

// addRequest adds the operators of the step. The requester does its own retries, so the engine tries each call once,
// with a timeout that covers them all.
func (b *Builder) addRequest(n *plan.Node, op plan.Lookup, rows Rows) (Rows, error) {
	b.StopTrial()
	q, err := b.newRequester(n.Name, op)
	if err != nil {
		return rows, err
	}
	// With OAuth 2.0, one try may send the request twice, each time after up to two requests for a token.
	const exchanges = 6
	limit := b.Retry.Within + time.Duration(q.Retries+1)*(exchanges*q.Timeout+maxBackoff)
	var keys *requestKeys
	if !q.Safe() {
		keys = &requestKeys{step: fmt.Sprint(b.Pipeline, "/", n.Name)}
	}
	return b.addEnrichment(n, rows, keys, func(ctx context.Context, r Row, deleted bool) (*Row, error) {
		if deleted {
			return nil, nil
		}
		return q.find(ctx, r)
	}, stream.Tries(1), stream.Timeout(limit), stream.Capacity(q.Concurrency)), nil
}

func (b *Builder) newRequester(step string, op plan.Lookup) (*requester, error) {
	template, err := webrequest.ParseTemplate(op.URL)
	if err != nil {
		return nil, err
	}
	q := &requester{Request: *op.Request, address: op.URL, template: template, added: &column.Schema{}, fields: &column.Schema{}}
	for _, f := range op.Add {
		f.Nullable = true
		q.added.Fields = append(q.added.Fields, f)
		if f.Name != q.Text && f.Name != q.Status {
			q.fields.Fields = append(q.fields.Fields, f)
		}
	}
	q.header = http.Header{"User-Agent": {"weir"}}
	if len(q.fields.Fields) > 0 {
		q.header.Set("Accept", "application/json")
	}
	if q.Body != "" {
		q.header.Set("Content-Type", q.ContentType)
	}
	b.addCredentials(q, step, op.Bearer)
	transport := http.DefaultTransport.(*http.Transport).Clone()
	// The default of 2 idle connections for a host would make concurrent requests reconnect all the time.
	transport.MaxIdleConnsPerHost = transport.MaxIdleConns
	q.client = &http.Client{Timeout: q.Timeout, Transport: transport, CheckRedirect: keepMethod}

	q.rejectsRow = b.Retry.Times > 0 && b.Action != plan.Fail
	q.policy = retry.Policy{First: initialBackoff, Max: maxBackoff}
	// A negative number means that the step has no setting of its own.
	if q.Retries < 0 && b.Retry.Times > 0 {
		q.Retries, q.policy = b.Retry.Times, retry.Spread(b.Retry.Times, b.Retry.Within)
	} else if q.Retries < 0 {
		q.Retries = defaultRetries
	}
	q.policy.Tries = q.Retries + 1
	return q, nil
}

// keepMethod stops at a redirect that would turn a write into a GET, whose success would hide that nothing was written.
func keepMethod(to *http.Request, via []*http.Request) error {
	if to.Method != via[len(via)-1].Method && to.Response.StatusCode != http.StatusSeeOther {
		return http.ErrUseLastResponse
	}
	return webclient.CheckRedirect(to, via)
}

// find sends the request of a row, with retries, and returns the columns to add.
func (q *requester) find(ctx context.Context, r Row) (*Row, error) {
	req, err := q.buildRequest(ctx, r)
	if err != nil {
		return nil, badRowError{err}
	}
	const system = "the HTTP server"
	wall, requests := clock.Wall(), spi.Requests(ctx)
	loop := q.policy.Start(wall)
	for {
		got, err := q.send(req)
		last := loop.Last()
		var wait time.Duration
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, webrequest.ErrClientRefused), errors.Is(err, webclient.ErrRedirect):
			return nil, err
		case err != nil: // a network error, which is retried
		case !webrequest.Transient(got.status), last && q.Status != "":
			requests.Report(system, nil)
			return q.readResponse(got)
		default:
			wait, err = min(webrequest.RetryAfter(got.header, wall.Now()), maxBackoff), got.statusError()
		}
		requests.Report(system, fmt.Errorf("%s: %w", q.address, err))
		if last {
			err = fmt.Errorf("%s: %w (tried %d times)", q.address, err, loop.Try())
			if q.rejectsRow {
				err = badRowError{err}
			}
			return nil, err
		}
		if err := loop.WaitAtLeast(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// rowValues gives the columns of a row as text: strings and bytes as they are, and other values as in JSON.
type rowValues struct {
	row     Row
	members webrequest.Row // nil until one is needed
	err     error
}

func (v *rowValues) object(r Row) []byte {
	object, err := operator.RowJSON.Append(nil, spi.Pointer(&r))
	if err != nil {
		v.err = err
	}
	return object
}

// text returns the text of a column, or the whole row as JSON for plan.WholeRow. It returns false for null.
func (v *rowValues) text(name string) (string, bool) {
	if name == plan.WholeRow {
		return string(v.object(operator.WithoutProvenance(v.row))), true
	}
	switch c, at := v.row.Batch.Columns[v.row.Batch.Schema.Index(name)], int(v.row.At); {
	case c.Null(at):
		return "", false
	case c.Type.Kind == column.KindString, c.Type.Kind == column.KindBinary:
		return string(c.Bytes(at)), true
	case v.members == nil:
		object := v.object(v.row)
		if v.err == nil {
			v.err = json.Unmarshal(object, &v.members)
		}
	}
	return v.members.Value(name)
}

// buildRequest returns the request for a row. An error means that the row is bad.
func (q *requester) buildRequest(ctx context.Context, r Row) (*http.Request, error) {
	values, body := &rowValues{row: r}, ""
	address, err := q.template.Fill(values.text)
	if err != nil {
		return nil, errors.Join(values.err, err)
	}
	if q.Body != "" {
		body, _ = values.text(q.Body)
	}
	req, err := http.NewRequestWithContext(ctx, q.Method, address, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = q.header.Clone()
	q.authorize(req)
	if !q.Safe() && req.Header.Get("Idempotency-Key") == "" {
		req.Header.Set("Idempotency-Key", keyOf(ctx))
	}
	for header, name := range q.HeaderColumns {
		value, ok := values.text(name)
		if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			return nil, fmt.Errorf("%s has a control character, which the header %s cannot hold", name, header)
		}
		if ok {
			req.Header.Set(header, value)
		}
	}
	if q.User != "" {
		req.SetBasicAuth(q.User, q.password(ctx).Reveal())
	}
	return req, values.err
}

// send sends a request once. It sends a clone with a fresh body, so that req can be sent again.
func (q *requester) send(req *http.Request) (_ *response, err error) {
	try := req.Clone(req.Context())
	try.Body, err = req.GetBody()
	if err != nil {
		return nil, err
	}
	res, err := q.tokens(req.Context()).Do(req.Context(), q.client, try)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, q.MaxBytes+1))
	return &response{res.StatusCode, res.Header, body}, err
}

// readResponse returns the columns for the final response, or the error that its status stands for.
func (q *requester) readResponse(got *response) (*Row, error) {
	switch s := got.status; {
	case s < http.StatusMultipleChoices, q.Status != "":
	case (s == http.StatusNotFound || s == http.StatusGone) && len(q.fields.Fields) > 0: // not found: nulls
	case s < http.StatusBadRequest:
		return nil, fmt.Errorf("%s: %w: set url to the target of the redirect", q.address, got.statusError())
	case s == http.StatusUnauthorized, s == http.StatusForbidden: // fail the job, or every row would be rejected
		return nil, fmt.Errorf("%s: %w: check bearer, user, oauth2 or headers", q.address, got.statusError())
	default:
		return nil, badRowError{got.statusError()}
	}
	made, err := q.columns(got)
	if err != nil {
		return nil, badRowError{fmt.Errorf("the response: %w", err)}
	}
	return &Row{Batch: made}, nil
}

// columns converts a response to one row with the JSON fields, the text and the status, in that order.
func (q *requester) columns(got *response) (*column.Batch, error) {
	typed := len(q.fields.Fields)
	parse := typed > 0 && got.status < http.StatusMultipleChoices && len(got.body) > 0
	body, err := webrequest.UTF8(got.header, got.body)
	switch {
	case !parse && q.Text == "": // the body is not used, so it need not be valid
	case int64(len(got.body)) > q.MaxBytes:
		return nil, fmt.Errorf("it has more than %d bytes: raise max_bytes", q.MaxBytes)
	case err != nil:
		return nil, err
	case !utf8.Valid(body):
		return nil, errors.New("it is not valid UTF-8, and Content-Type names no other charset")
	}
	fields := operator.NullRow(q.fields)
	if parse {
		fields = column.NewBatch(q.fields)
		if err := jsoncodec.NewRowReader(q.fields, slices.Repeat([]bool{true}, typed)).Read(body, fields); err != nil {
			return nil, err
		}
	}
	made := column.NewBatch(q.added)
	made.Len = 1
	copy(made.Columns, fields.Columns)
	if q.Text != "" {
		made.Columns[typed].AppendString(string(body))
	}
	if q.Status != "" {
		made.Columns[len(made.Columns)-1].AppendLong(int64(got.status))
	}
	return made, nil
}
