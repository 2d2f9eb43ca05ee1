// The checks, switches and bounds of all models. Spin and the C compiler both read this file.
//
// The verifier takes switches and bounds from its environment, so each model is compiled once.

#ifndef VERIFIER

// Whether this search breaks the rule that `fault` names.
#define isPlanted(fault) c_expr { fault_##fault }

// The value of a bound in this search.
#define bound(name) c_expr { bound_##name }

// Marks a case that the searches must reach. Otherwise, the properties could hold for no reason.
#define reached(mark) c_code { REACHED(#mark); }

// Ends the search unless `condition` holds. A search with a fault checks only one property.
#define require(property, condition) \
    if \
    :: !(condition) && c_expr { property_##property } -> \
        c_code { puts("violated " #property); }; \
        assert(false) \
    :: else \
    fi

// Ends a line of a trace with the name of an `mtype`.
#define printName(value) printm(value); printf("\n")

#define when(condition, action) if :: condition -> action :: else fi

// Sets are numbers with one bit for each member.
#define only(member) (1 << (member))
#define has(set, member) (((set) >> (member)) & 1)
#define covers(set, subset) (((set) & (subset)) == (subset))

#else

#include <stdio.h>
#include <stdlib.h>

// Declares a variable with the value that the environment has for its name, or 0. `run` defines
// SETTINGS from the model's header, so a fault or a property without a line there does not compile.
#define SETTING(name) \
    static int name; \
    __attribute__((constructor)) static void read_##name(void) { \
        name = getenv(#name) ? atoi(getenv(#name)) : 0; \
    }
SETTINGS

#define REACHED(mark) ({ static int isKnown; if (!isKnown) isKnown = puts("reached " mark) + 1; })

#endif
