package jsondoc

import (
	"fmt"
	"slices"
	"strings"
)

// FlattenModes are the modes of FlattenJson.
var FlattenModes = []string{"normal", "keep arrays", "keep primitive arrays", "dot notation"}

const maxFlatNames = 64 << 20 // bytes, because each name repeats those of all outer levels

type flattener struct {
	mode, separator string
	size            int
	err             error
}

// Flatten returns a document as JSON in which nested values are members of the outer object.
func Flatten(document any, mode, separator string) (string, error) {
	if !slices.Contains(FlattenModes, mode) {
		return "", fmt.Errorf("%q is not a mode: want one of %q", mode, FlattenModes)
	}
	f := flattener{mode: mode, separator: separator}
	flat := f.value(document)
	return string(appendValue(nil, flat, true)), f.err
}

// keeps reports whether a value remains one member.
func (f *flattener) keeps(value any) bool {
	array, ok := value.(*Array)
	nested := func(item any) bool { return !IsScalar(item) }
	return Len(value) <= 0 || ok && (f.mode == "keep arrays" || f.mode == "keep primitive arrays" && !slices.ContainsFunc(array.Items, nested))
}

func (f *flattener) value(value any) any {
	if !f.keeps(value) {
		out := new(Object)
		f.add(out, "", value)
		return out
	}
	if Len(value) <= 0 {
		return value
	}
	out := new(Array)
	for _, item := range Children(value) {
		out.Items = append(out.Items, f.value(item))
	}
	return out
}

func (f *flattener) add(out *Object, prefix string, container any) {
	_, isArray := container.(*Array)
	dots := f.mode == "dot notation"
	for key, child := range Children(container) {
		switch f.size += len(prefix); {
		case f.size > maxFlatNames:
			f.err = fmt.Errorf("the flattened names have more than %d MiB: split the document first", maxFlatNames>>20)
			return
		case dots && strings.Contains(key, f.separator):
			f.err = fmt.Errorf("the name %q contains the separator, which dot notation does not allow", key)
		case isArray && !dots:
			key = "[" + key + "]"
		case strings.ContainsAny(key, f.separator+"[]"):
			key = `["` + key + `"]`
		case prefix != "", isArray:
			key = f.separator + key
		}
		if f.keeps(child) {
			out.Set(prefix+key, f.value(child))
		} else {
			f.add(out, prefix+key, child)
		}
	}
}
