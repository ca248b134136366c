package pack

import (
	"slices"
	"testing"
)

// The packages that go build -v names count as progress and stay out of the error, however
// the output is cut into writes.
func TestCompileProgress(t *testing.T) {
	const diagnostics = "# example.com/shop\n./shop.go:3:2: undefined: x\n\thave ()\nno newline"
	const output = "errors\nexample.com/shop\n" + diagnostics
	for size := 1; size <= len(output); size++ {
		var got [][2]int
		f := &lineFilter{take: compileProgress(make([]goPackage, 5), func(compiled, linked int) { got = append(got, [2]int{compiled, linked}) })}
		for piece := range slices.Chunk([]byte(output), size) {
			f.Write(piece)
		}
		if want := [][2]int{{1, 5}, {2, 5}}; !slices.Equal(got, want) || f.String() != diagnostics {
			t.Fatalf("writes of %d bytes: progress %v, want %v; kept %q, want %q", size, got, want, f, diagnostics)
		}
	}
}
