# Turns a text into a C++ function that returns it. Run as a script, at build time:
#   cmake -DINPUT=store.sh -DOUTPUT=store_program.cpp -DFUNCTION=store_program -DHEADER=client/backends/ssh/shell/store_text.hpp
#         [-DWHOLE=1] -P EmbedText.cmake
# HEADER declares the function. A shell program is left without its comment lines and indentation, so that little
# has to be sent: no line of it may be inside a text of several lines and begin with a blank or with #. WHOLE: as it is.

file(READ "${INPUT}" text)
if(NOT WHOLE)
  string(REGEX REPLACE "\n[ \t]+" "\n" text "\n${text}")
  string(REGEX REPLACE "[ \t]+# [^\n'\"]*\n" "\n" text "${text}")
  string(REGEX REPLACE "\n#[^\n]*" "" text "${text}")
  # Blanks around these operators are dropped even inside quotes, so messages must not contain the operators.
  string(REGEX REPLACE "([;<>]|[*][)]) " "\\1" text "${text}")
  string(REGEX REPLACE " (&&|[|][|]) ?" "\\1" text "${text}")
  string(REGEX REPLACE "([a-z\"]) ([<>])" "\\1\\2" text "${text}")
  string(REPLACE "() {" "(){" text "${text}")
  string(REGEX REPLACE "\n\n+" "\n" text "${text}")
  string(REGEX REPLACE "^\n" "" text "${text}")
endif()
get_filename_component(name "${INPUT}" NAME)
file(WRITE "${OUTPUT}" "// Generated from ${name}.
#include \"${HEADER}\"

namespace dexlock {

std::string_view ${FUNCTION}() {
  return R\"embedded(${text})embedded\";
}

}  // namespace dexlock
")
