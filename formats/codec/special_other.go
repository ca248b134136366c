//go:build !amd64

package codec

func special(src []byte, i int) int { return specialByWords(src, i) }
