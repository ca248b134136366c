package driver

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/theory/jsonpath"
	"github.com/theory/jsonpath/spec"

	"github.com/weirstream/weir/internal/webclient"
)

// A parameter is where a request carries a value: the name of a query parameter, or a JSONPath into the body.
type parameter string

func (p parameter) inBody() bool { return strings.HasPrefix(string(p), "$.") }

// inURL returns address with the value, if that belongs into the query.
func (p parameter) inURL(address string, value any) string {
	if p == "" || p.inBody() {
		return address
	}
	return webclient.WithParameter(address, string(p), fmt.Sprint(value))
}

// set puts a value into a JSON document.
func (p parameter) set(doc, value any) error {
	path, err := jsonpath.Parse(string(p))
	if err != nil {
		return err
	}
	if _, ok := setAt(doc, path.Query().Segments(), value); !ok || doc == nil {
		return fmt.Errorf("%s is not one place in body: want a path such as $.variables.after", p)
	}
	return nil
}

// setAt creates missing objects on the way. A number that replaces a string is sent as a string.
func setAt(node any, path []*spec.Segment, value any) (_ any, ok bool) {
	if len(path) == 0 {
		if _, quoted := node.(string); quoted {
			value = fmt.Sprint(value)
		}
		return value, true
	}
	if path[0].IsDescendant() || len(path[0].Selectors()) > 1 {
		return node, false
	}
	if node == nil {
		node = map[string]any{}
	}
	switch key := path[0].Selectors()[0].(type) {
	case spec.Name:
		if object, is := node.(map[string]any); is {
			object[string(key)], ok = setAt(object[string(key)], path[1:], value)
		}
	case spec.Index:
		if array, _ := node.([]any); key >= 0 && int(key) < len(array) {
			array[key], ok = setAt(array[key], path[1:], value)
		}
	}
	return node, ok
}

// requestBody returns the body with the values that a position has for it.
func (f *config) requestBody(at position) (string, error) {
	values := map[parameter]any{f.counter(): at.Number}
	if at.Token != nil {
		token, err := decodeJSON(at.Token)
		if err != nil {
			return "", err
		}
		values[f.tokenParameter()] = token
	}
	if f.incremental != nil && at.Cursor.Asked.isSet() {
		values[f.incremental.parameter] = f.incremental.argument(at.Cursor.Asked)
	}
	return fillBody(f.Text("body"), values)
}

func fillBody(body string, values map[parameter]any) (string, error) {
	for p, value := range values {
		if !p.inBody() {
			continue
		}
		doc, err := decodeJSON([]byte(body))
		if err != nil {
			return "", fmt.Errorf("%s is a place in the request body, so body must be a JSON object: %w", p, err)
		}
		if err := p.set(doc, value); err != nil {
			return "", err
		}
		text, err := json.Marshal(doc)
		if err != nil {
			return "", err
		}
		body = string(text)
	}
	return body, nil
}
