package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/charset"
)

// An operation is one route of the API with everything that applies to it.
type operation struct {
	name    string // the operationId, which is also the method of api.Client
	route   string // a pattern of http.ServeMux; it is served below /v1 too
	summary string
	role    token.Role
	// viewer says what the roles viewer and analyst get of the response. Without it, that is its top-level numbers.
	viewer   view
	maxBytes int64      // of the body, in whole MiB; maxBodyBytes
	fails    []api.Code // beside those that follow from the rest of the declaration: see operation.codes
	textFail string     // what it sends as text with status 503, if anything
	likeGet  bool       // it is a POST only because its query needs a body, or it is a heartbeat
	// verbatim keeps maskCredentials from its response, which has users' rows or what the caller has just sent.
	verbatim bool
	handler

	// wholeBody keeps the fields of the body required in the description, because responses have the same types.
	wholeBody bool
}

// maxBodyBytes is the largest body that an operation takes, unless it has a limit of its own.
const maxBodyBytes = 8 << 20

func (op *operation) methodAndPath() (method, path string) {
	method, path, _ = strings.Cut(op.route, " ")
	return method, path
}

// audited reports whether the audit log records the operation. One that returns users' rows is a POST for this reason.
func (op *operation) audited() bool {
	return !op.likeGet && !strings.HasPrefix(op.route, http.MethodGet+" ")
}

// A handler is the code of an operation, and the types that it takes and returns. The functions below make one.
type handler struct {
	query        []parameter
	body         reflect.Type // nil: it reads none
	bodyOptional bool
	out          reflect.Type
	// serve passes the body of its response through show. If it returns an error, it has written nothing.
	serve func(w http.ResponseWriter, r *http.Request, show view) error
}

// The media types of responses.
const (
	jsonText  = "application/json"
	plainText = "text/plain; charset=utf-8"
)

// empty is the response of an operation that has no result.
type empty struct{}

// plain makes a handler that takes only path parameters. An api.Log is sent as text, and any other result as JSON.
func plain[Out any](f func(*http.Request) (Out, error)) handler {
	return handler{out: reflect.TypeFor[Out](), serve: func(w http.ResponseWriter, r *http.Request, show view) error {
		out, err := f(r)
		if err != nil {
			return err
		}
		if log, ok := any(out).(api.Log); ok {
			return respondLog(w, log, show)
		}
		body, err := json.Marshal(out)
		if err != nil {
			return api.Wrap(api.Internal, err)
		}
		return respond(w, jsonText, append(body, '\n'), show)
	}}
}

// withQuery makes a handler that takes the query parameters that the tags of In declare.
func withQuery[In, Out any](f func(*http.Request, In) (Out, error)) handler {
	params := parametersOf(reflect.TypeFor[In]())
	h := decoding(f, func(r *http.Request, in any) error { return decodeQuery(r.URL.Query(), params, in) })
	h.query = params
	return h
}

// withBody makes a handler that takes one JSON value without unknown fields, whatever its Content-Type says.
func withBody[In, Out any](f func(*http.Request, In) (Out, error)) handler {
	h := decoding(f, decodeBody)
	h.body = reflect.TypeFor[In]()
	return h
}

// withOptionalBody is withBody where an empty body means the zero In.
func withOptionalBody[In, Out any](f func(*http.Request, In) (Out, error)) handler {
	return readsItself[In](decoding(f, func(r *http.Request, in any) error {
		if err := decodeBody(r, in); !errors.Is(err, io.EOF) {
			return err
		}
		return nil
	}))
}

// readsItself documents the optional body of a handler that decodes it in its own way.
func readsItself[In any](h handler) handler {
	h.body, h.bodyOptional = reflect.TypeFor[In](), true
	return h
}

// withStream makes a handler that takes a body of arbitrary bytes.
func withStream[Out any](f func(*http.Request, io.Reader) (Out, error)) handler {
	h := plain(func(r *http.Request) (Out, error) { return f(r, r.Body) })
	h.body = reflect.TypeFor[io.Reader]()
	return h
}

// text makes a handler that writes a response of plain text itself. No view applies to it.
func text(f http.HandlerFunc) handler {
	return handler{out: reflect.TypeFor[string](), serve: func(w http.ResponseWriter, r *http.Request, _ view) error {
		f(w, r)
		return nil
	}}
}

func decoding[In, Out any](f func(*http.Request, In) (Out, error), decode func(*http.Request, any) error) handler {
	return plain(func(r *http.Request) (out Out, err error) {
		var in In
		if err := decode(r, &in); err != nil {
			return out, err
		}
		return f(r, in)
	})
}

func decodeBody(r *http.Request, v any) error {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return unreadable(err)
	}
	// Package json would replace the bytes of a code page silently, and 'K?ln' would then match no row.
	if body, err = charset.Decode("the request", body); err != nil {
		return api.Wrap(api.InvalidRequest, err)
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return unreadable(err)
	}
	if dec.More() {
		return api.Errorf(api.InvalidRequest, "the body has more than one JSON value: send one request for each")
	}
	return nil
}

func unreadable(err error) error {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && e.Field != "" {
		want := "the type that /openapi.json gives"
		if e.Type.Kind() == reflect.Slice && e.Type.Elem().Kind() != reflect.Uint8 {
			want = "an array"
		}
		err = fmt.Errorf("%s has a JSON %s where it needs %s", e.Field, e.Value, want)
	}
	return api.Errorf(api.InvalidRequest, "the body of the request cannot be read: %w", err)
}

func respond(w http.ResponseWriter, mediaType string, body []byte, show view) error {
	body, err := show(body)
	if err != nil {
		return api.Wrap(api.Internal, err)
	}
	w.Header().Set("Content-Type", mediaType)
	_, _ = w.Write(body) // the client may be gone
	return nil
}

func respondLog(w http.ResponseWriter, log api.Log, show view) error {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	if log.Job != "" {
		h.Set(api.LogJobHeader, string(log.Job))
	}
	h.Set(api.LogAfterHeader, log.After)
	h.Set(api.LogOverHeader, strconv.FormatBool(log.Over))
	for _, warning := range log.Warnings {
		h.Add(api.LogWarningHeader, warning)
	}
	return respond(w, plainText, []byte(log.Text), show)
}
