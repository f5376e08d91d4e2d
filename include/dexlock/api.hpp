// Checks the language standard, and marks what a shared libdexlock exports.
//
// Threads: none.
#pragma once

// A missing file stops the compiler, whereas #error would be followed by dozens of other errors.
#if __cplusplus <= 202002L
#define DEXLOCK_NEEDS_CXX23 "dex-lock needs C++23; compile this file with -std=c++23"
#include DEXLOCK_NEEDS_CXX23
#endif

#define DEXLOCK_API [[gnu::visibility("default")]]
