// The library fmt, compiled once and under our private name (cmake/DexlockPrivateNames.cmake). Its
// shared library would slow down the start of every command.
#include <fmt/format-inl.h>

// fmt's headers leave these templates to the compiled library.
FMT_BEGIN_NAMESPACE
namespace detail {

template decltype(dragonbox::to_decimal<float>) dragonbox::to_decimal<float>;
template decltype(dragonbox::to_decimal<double>) dragonbox::to_decimal<double>;
template decltype(thousands_sep_impl<char>) thousands_sep_impl<char>;
template decltype(decimal_point_impl<char>) decimal_point_impl<char>;
#if FMT_VERSION < 110100
template decltype(vformat_to<char>) vformat_to<char>;
#endif
#if FMT_VERSION < 120000
template locale_ref::locale_ref(const std::locale&);
#endif

}  // namespace detail

#if FMT_VERSION < 120000
template std::locale detail::locale_ref::get<std::locale>() const;
#else
template std::locale locale_ref::get<std::locale>() const;
#endif
FMT_END_NAMESPACE
