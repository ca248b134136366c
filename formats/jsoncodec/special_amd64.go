package jsoncodec

// special is specialByWords with SSE2, which every amd64 processor has.
//
//go:noescape
func special(src []byte, i int) int
