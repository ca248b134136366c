package driver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/theory/jsonpath"
	"github.com/theory/jsonpath/spec"
)

// An errorPage is a response with a successful status whose body is not the page that was requested.
type errorPage struct {
	problem string
	body    []byte
}

func (e *errorPage) Error() string { return fmt.Sprintf("%s (%.200q)", e.problem, e.body) }

// decodeJSON returns the only JSON value of a body.
func decodeJSON(body []byte) (doc any, err error) {
	if !utf8.Valid(body) { // the decoder would replace the bytes
		return nil, errors.New("it is not valid UTF-8, and Content-Type names no other charset")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&doc); err != nil {
		return nil, err
	}
	end := d.InputOffset()
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("more follows behind byte %d", end)
	}
	return doc, nil
}

// checkDocument returns an errorPage if a JSON response must not be taken for an empty or a last page.
func (p *poller) checkDocument(got *page) error {
	lastPage := p.config.next != nil && isEmpty(first(p.config.next.Select(got.doc)))
	object, _ := got.doc.(map[string]any)
	// Without items, a response with the same members as the one before is a record, even if its status is "failed".
	noItems := lastPage && !p.full.hasShapeOf(object)
	var container any
	var depth int
	if p.items != nil {
		container, depth = containerOf(p.items, got.doc)
		noItems = len(got.items) == 0 || depth == 0 && selectsMembers(p.items)
	}
	more, _ := hasMore(got.doc)
	switch {
	case p.items != nil && len(got.items) == 0 && !more && saysEmpty(got.doc) && !hasErrorCode(got.doc):
		return nil
	case noItems && reportsError(got.doc):
		return &errorPage{"the response reports an error", got.body}
	case (p.tokenParameter().inBody() || p.incremental != nil) && isPartial(got.doc):
		return &errorPage{"the response reports errors beside its data, so records may be missing", got.body}
	case lastPage && more:
		return &errorPage{fmt.Sprintf("the response announces more pages, but next, %s, finds none: correct next", p.config.next), got.body}
	case p.items == nil || len(got.items) > 0:
		p.full, p.noItemsYet = fullPage{got.status, object}, false
		return nil
	}
	if hasErrorCode(got.doc) {
		return &errorPage{"the response reports an error", got.body}
	}
	switch container.(type) {
	case []any, map[string]any:
		return nil
	case nil:
		if p.Switch("items_optional") || !hasComplaint(got.doc) {
			return nil
		}
	case missing:
		if p.Switch("items_optional") || isBlank(got.doc) {
			return nil
		}
	}
	if (isEmpty(container) || container == missing{}) && p.omitsList(got) {
		return nil
	}
	return &errorPage{fmt.Sprintf("the response does not have what items, %s, selects from: correct items, or set items_optional if the server omits an empty list", p.items), got.body}
}

// selectsMembers reports whether a path is one such as $[*], which also selects the members of an error object.
func selectsMembers(path *jsonpath.Path) bool {
	segments := path.Query().Segments()
	return len(segments) > 0 && !segments[0].IsDescendant()
}

// missing stands for a member that a document does not have.
type missing struct{}

// containerOf returns the value that the leading member names of a path lead to, such as the array of $.data.items[*],
// and the number of those names. A null on the way counts as an empty container.
func containerOf(path *jsonpath.Path, doc any) (container any, depth int) {
	for _, segment := range path.Query().Segments() {
		name, ok := segment.Selectors()[0].(spec.Name)
		if !ok || segment.IsDescendant() || len(segment.Selectors()) > 1 || doc == nil {
			break
		}
		depth++
		object, _ := doc.(map[string]any)
		doc, ok = object[string(name)]
		if !ok {
			return missing{}, depth
		}
	}
	return doc, depth
}

// reportsError recognizes the common ways in which an API reports an error in the body.
func reportsError(doc any) bool {
	object, _ := doc.(map[string]any)
	for name, value := range object {
		switch strings.ToLower(name) {
		case "ok", "success":
			if value == false {
				return true
			}
		case "status":
			text, _ := value.(string)
			if slices.Contains([]string{"error", "fail", "failed", "failure"}, strings.ToLower(text)) {
				return true
			}
		case "error", "errors":
			if _, count := value.(json.Number); !count && !isEmpty(value) {
				return true
			}
		}
	}
	return false
}

// isPartial recognizes a GraphQL result in which some fields have failed.
func isPartial(doc any) bool {
	object, _ := doc.(map[string]any)
	failures, _ := object["errors"].([]any)
	return len(failures) > 0 && object["data"] != nil
}

// bodyCode returns the status that many APIs repeat in the body, as a number or as a string of digits.
func bodyCode(doc any) (code int, ok bool) {
	object, _ := doc.(map[string]any)
	for _, name := range []string{"code", "status", "status_code", "statusCode"} {
		if code, err := strconv.Atoi(fmt.Sprint(object[name])); err == nil {
			return code, true
		}
	}
	return 0, false
}

// hasErrorCode reports whether the body has an HTTP error status other than those that can mean "no such page".
func hasErrorCode(doc any) bool {
	code, _ := bodyCode(doc)
	return code >= 400 && code < 600 && code != http.StatusNotFound && code != http.StatusRequestedRangeNotSatisfiable
}

// hasComplaint reports whether a document has a message and nothing that says that the request succeeded.
func hasComplaint(doc any) (found bool) {
	if code, ok := bodyCode(doc); ok && (code == 0 || code == http.StatusOK) {
		return false
	}
	object, _ := doc.(map[string]any)
	for name, value := range object {
		text, _ := value.(string)
		fine := strings.EqualFold(text, "ok") || strings.EqualFold(text, "success")
		switch strings.ToLower(name) {
		case "ok", "success", "status":
			if fine || value == true {
				return false
			}
		case "message", "msg", "detail", "error_message", "errormessage":
			found = found || text != "" && !fine
		}
	}
	return found
}

// hasMore returns the flag by which many APIs say whether another page follows.
func hasMore(doc any) (more, known bool) {
	object, _ := doc.(map[string]any)
	for _, name := range []string{"has_more", "hasMore"} {
		if more, known = object[name].(bool); known {
			return more, true
		}
	}
	return false, false
}

// isEmpty reports whether a value is null, false, or an empty string, array or object.
func isEmpty(value any) bool {
	switch v := value.(type) {
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return value == nil || value == false || value == ""
}

// isBlank reports whether a document has neither data nor a message, as in {} or {"total": 0}.
func isBlank(doc any) bool {
	object, _ := doc.(map[string]any)
	for _, value := range object {
		if value != true && !isBlank(value) {
			return false
		}
	}
	return object != nil || isEmpty(doc) || doc == json.Number("0")
}

func first(nodes []any) any {
	if len(nodes) == 0 {
		return nil
	}
	return nodes[0]
}
