package api

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// A Code says what kind of error occurred. Programs branch on codes, because messages may be reworded. Later versions
// may add codes.
type Code string

// The codes that a server sends.
const (
	InvalidRequest   Code = "invalid_request"    // the body or a parameter is malformed
	InvalidSource    Code = "invalid_source"     // a source text, such as a flow, has a mistake at Error.Position
	Refused          Code = "refused"            // the request is well-formed, but the cluster cannot do it as given
	Unauthenticated  Code = "unauthenticated"    // the token is missing, expired or revoked
	Forbidden        Code = "forbidden"          // the caller lacks a role or a grant
	CrossSite        Code = "cross_site"         // a browser sent the request for another site
	NotFound         Code = "not_found"          // the request names something that does not exist
	NoRoute          Code = "no_route"           // the server does not have this operation
	MethodNotAllowed Code = "method_not_allowed" // the path exists only with other methods
	Conflict         Code = "conflict"           // the present state of a job or a run does not allow it
	TooLarge         Code = "too_large"          // the body is longer than the operation's limit
	Internal         Code = "internal"           // the server, its disk or its checkpoint store failed
	Unavailable      Code = "unavailable"        // there is no leader, or the server is overloaded; try again
	Timeout          Code = "timeout"            // the server stopped waiting; the work may still complete
)

// The codes that a Client reports when it gets no response from a job manager.
const (
	Unreachable          Code = "unreachable"           // no connection was made, so nothing was done
	NoResponse           Code = "no_response"           // the request may or may not have been carried out
	UntrustedCertificate Code = "untrusted_certificate" // the server's certificate was not accepted
	TLSRequired          Code = "tls_required"          // the server expects TLS
	NotHTTP              Code = "not_http"              // the server speaks another protocol
	NotJobManager        Code = "not_job_manager"       // the response is not that of a job manager
)

// Status returns the HTTP status that a server sends with the code.
func (c Code) Status() int {
	switch c {
	case InvalidRequest, InvalidSource, Refused:
		return http.StatusBadRequest
	case Unauthenticated:
		return http.StatusUnauthorized
	case Forbidden, CrossSite:
		return http.StatusForbidden
	case NotFound, NoRoute:
		return http.StatusNotFound
	case MethodNotAllowed:
		return http.StatusMethodNotAllowed
	case Conflict:
		return http.StatusConflict
	case TooLarge:
		return http.StatusRequestEntityTooLarge
	case Unavailable:
		return http.StatusServiceUnavailable
	case Timeout:
		return http.StatusGatewayTimeout
	default:
		return http.StatusInternalServerError
	}
}

// Error makes a code a target of errors.Is, as in errors.Is(err, api.NotFound).
func (c Code) Error() string { return string(c) }

// codeOf returns the most general code of a status, for servers that send none.
func codeOf(status int) Code {
	for _, c := range []Code{Unauthenticated, Forbidden, NotFound, MethodNotAllowed, Conflict, TooLarge, Unavailable, Timeout} {
		if c.Status() == status {
			return c
		}
	}
	if status < http.StatusInternalServerError {
		return Refused
	}
	return Internal
}

// A Position is a place in a source text. Lines and columns count from 1.
type Position struct {
	File   string `json:"file,omitempty"`
	Line   int    `json:"line"`
	Column int    `json:"column"`
}

// An Error is why an operation failed.
type Error struct {
	Code     Code
	Message  string
	Position *Position // nil unless the error is about a source text
	Status   int       // of the response that a Client got; 0 if it got none

	cause error
}

// Errorf returns an Error with a formatted message. Like fmt.Errorf, it wraps the operands of %w.
func Errorf(code Code, format string, args ...any) *Error {
	cause := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: cause.Error(), cause: cause}
}

// Wrap gives an error a code. It returns nil for nil.
func Wrap(code Code, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Code: code, Message: err.Error(), cause: err}
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause, which is not sent over the network.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is the error's code.
func (e *Error) Is(target error) bool { return target == e.Code }

// ErrorBody is the body of every error response.
type ErrorBody struct {
	Errors   []string  `json:"errors" nullable:"false" doc:"One message, for people."`
	Code     Code      `json:"code" doc:"The kind of error, for programs."`
	Position *Position `json:"position,omitempty" doc:"Where a source text has its first mistake."`
}

// Write sends the error as an HTTP response.
func (e *Error) Write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.Code.Status())
	_ = json.NewEncoder(w).Encode(ErrorBody{[]string{e.Message}, e.Code, e.Position}) // the client may be gone
}
