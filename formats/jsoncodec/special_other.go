//go:build !amd64

package jsoncodec

func special(src []byte, i int) int { return specialByWords(src, i) }
