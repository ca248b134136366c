package jsonscan

// Special returns the index from i on of the first quote, backslash, control character or byte that is not ASCII, or
// len(src). It is specialByWords with SSE2, which every amd64 processor has.
//
//go:noescape
func Special(src []byte, i int) int
