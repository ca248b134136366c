//go:build !amd64

package jsonscan

// Special returns the index from i on of the first quote, backslash, control character or byte that is not ASCII, or
// len(src).
func Special(src []byte, i int) int { return specialByWords(src, i) }
