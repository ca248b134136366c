package secret

import "strings"

// separator is a reference to nothing. Reveal removes it, and no other reference can span it.
const separator = "${secret:}"

// IsReference reports whether text is one reference and nothing else.
func IsReference(text string) bool {
	return reference.MatchString(text) || text != "" && within.FindString(text) == text
}

// Refers reports whether Reveal would change text.
func Refers(text string) bool { return reference.MatchString(text) || within.MatchString(text) }

// References returns the references in text, each in the form secret:NAME or env:NAME.
func References(text string) (refs []string) {
	if reference.MatchString(text) {
		return []string{text}
	}
	for _, m := range within.FindAllStringSubmatch(text, -1) {
		if m[0] != separator {
			refs = append(refs, m[1])
		}
	}
	return refs
}

// Literal returns a text that Reveal turns into data, even if data looks like a reference. Everything that
// comes from rows, results or the parameters of a run must pass through it on its way to Reveal.
func Literal(data string) string {
	if !Refers(data) {
		return data
	}
	return LiteralPart(data)
}

// LiteralPart is Literal for data that becomes a part of a longer text. The data cannot begin, continue
// or complete a reference there.
func LiteralPart(data string) string {
	return separator + strings.ReplaceAll(data, "${", "$"+separator+"{") + separator
}

// Embed returns the value of a parameter for a place in a text. Within a longer text, a value that is a reference gets
// the form in which Reveal finds it there. placeholder is what stands in that place.
func Embed(value, placeholder, text string) string {
	if placeholder != text && reference.MatchString(value) {
		return "${" + value + "}"
	}
	return value
}
