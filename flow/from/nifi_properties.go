package from

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Every property that has a value is accounted for in one of three ways:
//
//   - The translation reads it, through processor.text.
//   - The table in this file lists it for the component's type.
//   - Otherwise the import refuses it by name.

// defaults maps property names to their default values in different versions of NiFi, separated by "|". The value ""
// means that the property is not set by default, and "*" that no value is worth a note.
type defaults map[string]string

// propertyRules list the properties of a component that the translation does not read.
type propertyRules struct {
	// irrelevant properties do not change which records arrive where. A value other than the default gets a note.
	irrelevant defaults
	// fixed properties are translated correctly only with one of the listed values.
	fixed defaults
}

func (r propertyRules) with(other propertyRules) propertyRules {
	all := propertyRules{defaults{}, defaults{}}
	for _, x := range []propertyRules{r, other} {
		maps.Copy(all.irrelevant, x.irrelevant)
		maps.Copy(all.fixed, x.fixed)
	}
	return all
}

// rulesOf holds the rules of each supported processor and controller service.
var rulesOf = func() map[string]propertyRules {
	all := maps.Clone(serverComponents)
	maps.Copy(all, fileComponents)
	maps.Copy(all, textComponents)
	return all
}()

var (
	separators = regexp.MustCompile(`[ ._-]`)
	timeUnit   = regexp.MustCompile(`^(\d+(?:milli|s|min|hour|day))(?:ec|econd|ute)?s?$`)
)

// canonical removes the differences in spelling between versions of NiFi, such as "schema-name" and "Schema Name".
func canonical(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "") }

// find returns the values that are listed for a property.
func (d defaults) find(name string) (values []string, ok bool) {
	for key, text := range d {
		if canonical(key) == canonical(name) {
			return strings.Split(text, "|"), true
		}
	}
	return nil, false
}

// oneOf reports whether a value is one of some others, however it spells a word or a unit of time.
func oneOf(value string, values []string) bool {
	plain := func(text string) string {
		return timeUnit.ReplaceAllString(strings.ToLower(strings.ReplaceAll(text, " ", "")), "$1")
	}
	return slices.ContainsFunc(values, func(v string) bool { return v == "*" || plain(v) == plain(value) })
}

// listed reports whether the rules have a property under exactly this name. Names that users choose can be similar.
func (r propertyRules) listed(name string) bool {
	_, irrelevant := r.irrelevant[name]
	_, fixed := r.fixed[name]
	return irrelevant || fixed
}

// checkProperties accounts for the properties that the translation did not read. A refusal does not show the value,
// which may be a credential.
func (p *processor) checkProperties() {
	rules := rulesOf[p.family()]
	for _, name := range p.unread() {
		value := p.props[name].Value
		usual, irrelevant := rules.irrelevant.find(name)
		allowed, fixed := rules.fixed.find(name)
		switch {
		case value == "", irrelevant && oneOf(value, usual):
		case irrelevant:
			p.n.note(p.spotOf(name), "%s, %s = %s has no effect in a flow", p.name, name, value)
		case !fixed:
			p.fault(name, "this property has no counterpart in a flow: remove it from a copy of the definition, and add its effect to the imported flow by hand")
		case !oneOf(p.text("", name), allowed):
			p.fault(name, "only the value %s can be translated", strings.Join(allowed, " or "))
		}
	}
}
