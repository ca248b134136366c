package cell

import "github.com/weirstream/weir/internal/jsonscan"

// NotUTF8 says what is wrong with a text that is not UTF-8, and what it may be. All formats use the same words.
func NotUTF8(text []byte) string { return jsonscan.NotUTF8(text) }
