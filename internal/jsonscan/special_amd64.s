#include "textflag.h"

// FLAGS sets a bit in AX for each byte of X0 that is a quote, a backslash, or below a space as a signed number.
#define FLAGS \
	MOVO     X0, X1; \
	MOVO     X7, X2; \
	PCMPGTB  X0, X2; \
	PCMPEQB  X5, X0; \
	PCMPEQB  X6, X1; \
	POR      X1, X0; \
	POR      X2, X0; \
	PMOVMSKB X0, AX

#define REPEAT(word, to) \
	MOVQ       $word, AX; \
	MOVQ       AX, to;    \
	PUNPCKLQDQ to, to

// func Special(src []byte, i int) int
TEXT ·Special(SB), NOSPLIT, $0-40
	MOVQ src_base+0(FP), SI
	MOVQ src_len+8(FP), BX
	MOVQ i+24(FP), CX
	MOVQ BX, DX
	SUBQ $16, DX // the last index from which 16 bytes can be loaded
	JLT  bytes
	REPEAT(0x2222222222222222, X5)
	REPEAT(0x5c5c5c5c5c5c5c5c, X6)
	REPEAT(0x2020202020202020, X7)

blocks:
	CMPQ  CX, DX
	JGT   tail
	MOVOU (SI)(CX*1), X0
	FLAGS
	TESTL AX, AX
	JNZ   found
	ADDQ  $16, CX
	JMP   blocks

tail: // load the last 16 bytes, and drop the bits of those before CX
	CMPQ  CX, BX
	JGE   done
	MOVOU (SI)(DX*1), X0
	FLAGS
	ORL   $0x10000, AX // stands for the end of src
	SUBQ  DX, CX
	SHRL  CX, AX
	ADDQ  DX, CX

found:
	BSFL AX, AX
	ADDQ AX, CX

done:
	MOVQ CX, ret+32(FP)
	RET

bytes:
	CMPQ CX, BX
	JGE  done
	MOVB (SI)(CX*1), AX
	CMPB AX, $0x20
	JLT  done
	CMPB AX, $0x22
	JEQ  done
	CMPB AX, $0x5c
	JEQ  done
	INCQ CX
	JMP  bytes
