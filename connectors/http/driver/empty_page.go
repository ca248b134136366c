package driver

// Many APIs omit an empty list, as JSON from Protobuf does. Such a page has to be told from an error with status 200,
// and from a page whose records are not where the option items looks.

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

var (
	// outcomeName matches the names of members that say how a request went.
	outcomeName = regexp.MustCompile(`(?i)^(err|fault|exception|retry|throttl|warning)|(error|message|msg|limited)s?$|` +
		`^((status_?)?code|status|state|result|reason|detail)$`)
	// goodOutcome matches the values of those members that report no problem.
	goodOutcome = regexp.MustCompile(`(?i)^(ok|success(ful)?|succeeded|done|completed?|empty|0+|200|204|404|416)$`)
	// noRecords matches the ways in which APIs say that a result is empty.
	noRecords = regexp.MustCompile(
		`(?i)^(no|zero)[ _](more[ _]|matching )?(result|record|item|row|page|data|entries)s?([ _]found)?[.!]?$`)
)

// A fullPage is what a poller remembers of the last response that had items.
type fullPage struct {
	status  int
	members map[string]any
}

// hasNamesOf reports whether a document has members, and the page had all of their names too.
func (f fullPage) hasNamesOf(doc any) bool {
	object, _ := doc.(map[string]any)
	for name := range object {
		if _, ok := f.members[name]; !ok {
			return false
		}
	}
	return len(object) > 0
}

// hasShapeOf reports whether an object has the members of the page, with at most one of them, the next page, emptied.
func (f fullPage) hasShapeOf(object map[string]any) bool {
	emptied := 0
	for name, value := range f.members {
		if !isEmpty(value) && isEmpty(object[name]) {
			emptied++
		}
	}
	return emptied <= 1 && f.hasNamesOf(object)
}

// saysEmpty reports whether a document says that there are no records, as {"message": "No more results"} does.
func saysEmpty(doc any) bool {
	object, _ := doc.(map[string]any)
	for name, value := range object {
		if text, ok := value.(string); ok && outcomeName.MatchString(name) && noRecords.MatchString(text) {
			return true
		}
	}
	return false
}

// isEnvelope reports whether a document has only what surrounds the records of a page, such as a kind, counts and
// tokens. A list, a sentence or an outcome other than success does not belong there, unless a full page had it too.
func isEnvelope(doc any, full map[string]any) bool {
	object, ok := doc.(map[string]any)
	for name, value := range object {
		before, known := full[name]
		if isEmpty(value) || reflect.DeepEqual(value, before) || strings.TrimPrefix(name, "_") == "links" {
			continue
		}
		isOutcome := outcomeName.MatchString(name)
		switch v := value.(type) {
		case map[string]any:
			within, _ := before.(map[string]any)
			ok = ok && !reportsError(v) && isEnvelope(v, within) && (known || !isOutcome || name == "result")
		case []any:
			ok = ok && known && !isOutcome
		case string, json.Number:
			if text := fmt.Sprint(v); isOutcome {
				ok = ok && goodOutcome.MatchString(text)
			} else {
				ok = ok && (known || len(strings.Fields(text)) < 3)
			}
		case bool:
			ok = ok && (!isOutcome || name == "status" || name == "result")
		}
	}
	return ok
}

// omitsList reports whether a response without the list of items is an empty page. Until a response has had items, the
// path may be wrong, so only a page that leads to another one can be.
func (p *poller) omitsList(got *page) bool {
	leadsOn := p.config.next != nil && !isEmpty(first(p.config.next.Select(got.doc)))
	return (!p.noItemsYet || leadsOn) && isEnvelope(got.doc, p.full.members)
}
