package regex

import "testing"

// Other engines would read \b{g} as a word boundary and the text {g}, and match nothing.
func TestGraphemeBoundaryIsRefused(t *testing.T) {
	for source, valid := range map[string]bool{`\b{g}a`: false, `\ba`: true, `\\b\{g\}`: true} {
		if _, err := CompileJava(source); (err == nil) != valid {
			t.Errorf("%s: got %v", source, err)
		}
	}
}
