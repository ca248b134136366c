// Package http declares answers of HTTP servers as a source of jobs: an address that is
// read once, or again and again. The implementation is linked into the worker (package
// driver).
//
// Concurrency: declarations are values. Durability: none here; which reading is next is in
// the checkpoint.
package http

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/stream"
)

// Kind is the name under which the implementation is linked.
const Kind = "http"

type declaration struct {
	options map[string]string
	errs    []error
}

func (d *declaration) fault(format string, args ...any) {
	d.errs = append(d.errs, fmt.Errorf(format, args...))
}

func (d *declaration) text(option, what, value string) {
	if value == "" {
		d.fault("http: %s is empty", what)
	}
	d.options[option] = value
}

// Source declares a source that reads an address. An answer is a row, or with Items each
// of its parts. The codec is stream.JSON, stream.Text or stream.Raw. In the address {tick}
// stands for the time for which it is read and {previous} for the time before, both as
// 2026-01-31T12:00:00Z. Option url.
//
// A server that cannot be reached, or answers that it is busy or has an error, is asked
// again until it answers; other refusals fail the job.
func Source[T any](url string, body stream.Codec[T], options ...SourceOption) stream.Source[T] {
	d := &declaration{options: map[string]string{}}
	d.text("url", "the address", url)
	if f := body.Format(); f != "json" && f != "raw" {
		d.fault("http: the answers have no codec: use stream.JSON[T](), stream.Text() or stream.Raw()")
	}
	for _, o := range options {
		o(d)
	}
	return stream.Source[T]{Kind: Kind, Options: d.options, Codec: body, Err: errors.Join(d.errs...)}
}

// An Answer is a value with where it comes from.
type Answer[T any] struct {
	Tick   time.Time // the time for which it was read
	URL    string    // of the page
	Number int64     // of the value in its page, from 0
	Value  T
}

// Answers turns a source of values into one that tells where each comes from.
//
//	http.Answers(http.Source("https://prices.example.com/items", stream.JSON[Price](), http.Every(15*time.Minute)))
func Answers[T any](src stream.Source[T]) stream.Source[Answer[T]] {
	return stream.Source[Answer[T]]{Kind: src.Kind, Options: src.Options, Format: src.Codec.Format(), Err: src.Err}
}

// ValueField returns the field of an Answer type that the codec decodes; ok is false for
// types that are not an Answer, whose rows are the value themselves. The fields before
// Value lie where they do in every Answer type.
func ValueField(row reflect.Type) (value reflect.StructField, ok bool) {
	answer := reflect.TypeFor[Answer[int]]()
	if row.PkgPath() != answer.PkgPath() || !strings.HasPrefix(row.Name(), "Answer[") {
		return reflect.StructField{}, false
	}
	return row.FieldByName("Value")
}

// A SourceOption changes a source. Its name in the declaration is said with each.
type SourceOption func(d *declaration)

// Every reads the address again at each multiple of the interval: with 15 minutes at
// 12:00, 12:15 and so on, UTC, and once when the job first starts. Without it the source
// reads once and ends. Option every.
func Every(interval time.Duration) SourceOption {
	return func(d *declaration) {
		if interval < time.Second {
			d.fault("http: every %v: want at least a second", interval)
		}
		d.options["every"] = interval.String()
	}
}

// Cron reads the address at the times of a cron expression, in place of Every. An empty zone means UTC. Options cron
// and time_zone.
func Cron(expression, zone string) SourceOption {
	return func(d *declaration) {
		d.text("cron", "the cron expression", expression)
		d.options["time_zone"] = cmp.Or(zone, "UTC")
	}
}

// CatchUp reads for each time that passed while the job was away, oldest first; use it
// with {tick} or {previous} in the address. By default only the newest of them is read.
// Option missed.
func CatchUp() SourceOption { return func(d *declaration) { d.options["missed"] = "all" } }

// Items makes each part of a JSON answer that the path finds a row, such as $.items[*]
// (RFC 9535). Option items.
func Items(path string) SourceOption {
	return func(d *declaration) { d.text("items", "the path of the items", path) }
}

// ItemsOptional takes a response that lacks the list of Items for an empty page. Use it for a server that omits empty
// lists. Without it such a response is an error, because it may be an error message. Option items_optional.
func ItemsOptional() SourceOption {
	return func(d *declaration) { d.options["items_optional"] = "true" }
}

// Header sends a header. The value may name a secret, as in secret:prices-key. Option
// header.NAME.
func Header(name, value string) SourceOption {
	return func(d *declaration) { d.options["header."+name] = value }
}

// Parameter adds a parameter to the address. The value may name a secret. Option
// parameter.NAME.
func Parameter(name, value string) SourceOption {
	return func(d *declaration) { d.options["parameter."+name] = value }
}

// OnlyChanged asks for an answer only if it is another than the last one, where the server
// tells (ETag, Last-Modified). With pagination, every page is requested, and those with the same
// items as in the previous poll are skipped. Option only_changed.
func OnlyChanged() SourceOption { return func(d *declaration) { d.options["only_changed"] = "true" } }

// Bearer sends a token as Authorization: Bearer. It should name a secret, as in
// secret:prices-token. Option bearer.
func Bearer(token string) SourceOption {
	return func(d *declaration) { d.text("bearer", "the token", token) }
}

// Basic sends a user's name and password; the password should name a secret. Options user
// and password.
func Basic(user, password string) SourceOption {
	return func(d *declaration) {
		d.text("user", "the user's name", user)
		d.options["password"] = password
	}
}

// OAuth2 fetches a token with the credentials of a client (grant type client_credentials)
// and sends that, until it expires or gets a 401; the secret should name a secret. Options
// token_url, client_id, client_secret and scopes.
func OAuth2(tokenURL, clientID, clientSecret string, scopes ...string) SourceOption {
	return func(d *declaration) {
		d.text("token_url", "the address of tokens", tokenURL)
		d.text("client_id", "the client's id", clientID)
		d.options["client_secret"], d.options["scopes"] = clientSecret, strings.Join(scopes, " ")
	}
}

// Post sends a body of this content type with each request, which is a POST then. Options
// body and content_type.
func Post(contentType, body string) SourceOption {
	return func(d *declaration) { d.options["body"], d.options["content_type"] = body, contentType }
}

// NextLink follows the header Link with rel="next" to further pages. Option next_link.
func NextLink() SourceOption { return func(d *declaration) { d.options["next_link"] = "true" } }

// NextPath finds the address of the next page in the answer, such as $.next; the last
// page has none, or null. Option next.
func NextPath(path string) SourceOption {
	return func(d *declaration) { d.text("next", "the path of the next page", path) }
}

// Cursor finds what asks for the next page in the answer and sends it as a parameter of
// the address. Options next and next_parameter.
func Cursor(path, parameter string) SourceOption {
	return func(d *declaration) {
		d.text("next", "the path of the cursor", path)
		d.text("next_parameter", "the cursor's parameter", parameter)
	}
}

// PageNumber counts pages in a parameter of the address, from first on, until one has no
// items or is not found. It needs Items. Options page_parameter and first_page.
func PageNumber(parameter string, first int) SourceOption {
	return func(d *declaration) {
		d.text("page_parameter", "the page's parameter", parameter)
		d.options["first_page"] = fmt.Sprint(first)
	}
}

// OtherHosts allows next pages on other hosts, which get the same headers. Option
// other_hosts.
func OtherHosts() SourceOption { return func(d *declaration) { d.options["other_hosts"] = "true" } }

// Timeout bounds one request with its answer; 30 seconds by default. Option timeout.
func Timeout(limit time.Duration) SourceOption {
	return func(d *declaration) { d.options["timeout"] = limit.String() }
}

// MaxBytes bounds an answer; 64 MiB by default. Option max_bytes.
func MaxBytes(n int64) SourceOption {
	return func(d *declaration) { d.options["max_bytes"] = fmt.Sprint(n) }
}

// GiveUp lets a reading that fails be one bad record, whose value is the address, after so many further
// tries, which are spread over a time; the next reading is made as if nothing was. Without it the server is
// asked until it answers. Options retries and retry_within.
func GiveUp(retries int, within time.Duration) SourceOption {
	return func(d *declaration) {
		if retries < 1 || retries > 30 || within < 0 {
			d.fault("http: %d retries within %v: want 1 to 30", retries, within)
		}
		d.options["retries"], d.options["retry_within"] = fmt.Sprint(retries), within.String()
	}
}

// BadRecords sets what happens to an answer, or a part of one, that cannot be decoded;
// the job fails by default. Option bad_records.
func BadRecords(policy stream.BadRecords) SourceOption {
	return func(d *declaration) { d.options["bad_records"] = string(policy) }
}

// Offset counts records in a parameter, from first on, until a page has none. Here and in Cursor and PageNumber, a
// parameter such as $.variables.after is a place in the JSON body of Post. Options offset_parameter and first_page.
func Offset(parameter string, first int) SourceOption {
	return func(d *declaration) {
		d.text("offset_parameter", "the offset's parameter", parameter)
		d.options["first_page"] = fmt.Sprint(first)
	}
}

// Total ends the pages of Offset at the number of records that the response has at a path. Option total.
func Total(path string) SourceOption {
	return func(d *declaration) { d.text("total", "the path of the total", path) }
}

// HasMore ends the pages when the response has false at a path, such as $.has_more. Option more.
func HasMore(path string) SourceOption {
	return func(d *declaration) { d.text("more", "the path of the flag", path) }
}

// NDJSON makes each line of a response a record. Option response_format.
func NDJSON() SourceOption { return func(d *declaration) { d.options["response_format"] = "ndjson" } }

// CSV makes each row after the header line a JSON object of strings. Options response_format and delimiter.
func CSV(delimiter rune) SourceOption {
	return func(d *declaration) { d.options["response_format"], d.options["delimiter"] = "csv", string(delimiter) }
}

// XML makes each element with this name a JSON object of its attributes and children. Options response_format and
// element.
func XML(element string) SourceOption {
	return func(d *declaration) {
		d.options["response_format"] = "xml"
		d.text("element", "the element's name", element)
	}
}
