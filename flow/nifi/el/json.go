package el

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
	"github.com/weirstream/weir/internal/regex"
)

// JSONPath is jsondoc.ParsePath with a cache.
var JSONPath = regex.Cached(jsondoc.ParsePath)

// JSONDocument parses the document of a JsonPath, which must not be null.
func JSONDocument(text string) (any, error) {
	document, err := jsondoc.Parse(text)
	if err == nil && document == nil {
		err = errors.New("the JSON document is null")
	}
	return document, err
}

func isJSON(a values) any {
	text := trim(a.text(0))
	if _, err := jsondoc.Parse(text); err != nil {
		return false
	}
	ends := text[:1] + text[len(text)-1:]
	return ends == "[]" || ends == "{}"
}

func readJSON(a values) (any, error) {
	document, invalid := JSONDocument(a.text(0))
	path, err := JSONPath(a.text(1))
	if err = errors.Join(invalid, err); err != nil {
		return nil, err
	}
	value, _ := path.Read(document) //nolint:errcheck // the result is empty then
	for {
		array, ok := value.(*jsondoc.Array)
		switch {
		case value == nil:
			return "", nil
		case !ok || len(array.Items) != 1:
			return jsondoc.Text(value), nil
		}
		value = array.Items[0]
	}
}

func editablePath(text string) (*jsondoc.Path, error) {
	path, err := JSONPath(text)
	if err == nil && !path.Editable() {
		err = fmt.Errorf("%s cannot be changed: use a path of single names and indexes", text)
	}
	return path, err
}

// A target is what a path has found.
type target struct {
	value, container any
	key              string
	missing          bool
}

// editJSON returns a function that changes a document. Its result is empty if edit reports that it does not apply.
func editJSON(takes string, edit func(t target, a values) bool) *function {
	return &function{takes: takes, check: compiles(editablePath), run: func(a values) (any, error) {
		document, invalid := JSONDocument(a.text(0))
		path, err := editablePath(a.text(1))
		if err = errors.Join(invalid, err); err != nil {
			return nil, err
		}
		value, err := path.Read(document)
		container, key := path.Parent(document)
		if !edit(target{value, container, key, err != nil}, a) {
			return "", nil
		}
		return jsondoc.Format(document), nil
	}}
}

func jsonValue(value any) any {
	switch value.(type) {
	case nil, string, bool:
		return value
	}
	return jsondoc.Number(comparedText(value))
}

func deleteValue(t target, _ values) bool {
	jsondoc.Delete(t.container, func(key string) bool { return key == t.key && !t.missing })
	return t.missing || t.container != nil
}

func setValue(t target, a values) bool {
	if t.missing {
		return true
	}
	switch container := t.container.(type) {
	case *jsondoc.Object:
		container.Set(t.key, jsonValue(a[2]))
	case *jsondoc.Array:
		i, _ := strconv.Atoi(t.key) //nolint:errcheck // the key in an array is an index
		container.Items[i] = jsonValue(a[2])
	}
	return t.container != nil
}

func addElement(t target, a values) bool {
	if _, inArray := t.container.(*jsondoc.Array); inArray && t.value != nil {
		return false // NiFi's library cannot add to an array within an array
	}
	array, ok := t.value.(*jsondoc.Array)
	if ok {
		array.Items = append(array.Items, jsonValue(a[2]))
	}
	return ok || t.value == nil
}

func putMember(t target, a values) bool {
	object, ok := t.value.(*jsondoc.Object)
	if ok {
		object.Set(a.text(2), jsonValue(a[3]))
	}
	return ok || t.value == nil && !t.missing
}
