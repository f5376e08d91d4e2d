#include "cli/args/parse.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <vector>

#include "base/hidden_passwords.hpp"
#include "base/invariant.hpp"
#include "cli/args/closest_word.hpp"
#include "cli/args/command_text.hpp"
#include "cli/args/help_text.hpp"
#include "cli/text/complain.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

const std::function<void(const CLI::App&)>* seer = nullptr;  // of see_app(), while it lasts

// `--owner=$UNSET NAME`: CLI11 would take the NAME for the owner, and another lock would be used.
// Where a command follows, what stands behind the first plain word may be the command's.
std::optional<std::string> wrong_word(const CLI::App& app, std::span<const std::string> words) {
  for (const std::string& word : words) {
    if (const std::string plain = with_plain_dashes(word);
        plain != word && app.get_option_no_throw(plain.substr(0, plain.find('='))) != nullptr) {
      return plain + std::string(kLongDash);
    }
    if (word == "--" || (!word.starts_with('-') && app.get_positionals_at_end())) {
      break;
    }
    if (word.starts_with("--") && word.find('=') == word.size() - 1) {
      return word + " has no value";
    }
  }
  return std::nullopt;
}

bool has_duration(const CLI::Option& option) {
  return (option.get_type_name() == "SECONDS" || option.get_type_name() == "DURATION") &&
         !option.results().empty();
}

// `--wait NAME -- COMMAND`: what is missing is the time, whatever CLI11 misses then.
std::optional<std::string> wrong_duration(const CLI::App& app) {
  for (const CLI::Option* option : app.get_options()) {
    if (!has_duration(*option)) {
      continue;
    }
    if (const auto time = parse_idle_time(option->results().back(), {}, option->get_name());
        !time) {
      return time.error().text;
    }
  }
  return std::nullopt;
}

// `--watchdog "$UNSET"`: as if it had not been given, a command would run unguarded.
std::optional<std::string> empty_option(const CLI::App& app) {
  for (const CLI::Option* option : app.get_options()) {
    const bool takes_value = !option->get_positional() && option->get_type_size() != 0;
    if (takes_value && std::ranges::any_of(option->results(), &std::string::empty)) {
      return option->get_name(false, false);
    }
  }
  return std::nullopt;
}

// The value of an unknown option shifts the other arguments, so only the option is reported.
std::optional<std::string> unknown_option_in(const CLI::App& app) {
  const auto left = app.remaining();
  const auto wrong = std::ranges::find_if(left, [](const std::string& word) {
    return word.starts_with('-') && word.find_first_not_of(".0123456789", 1) != std::string::npos;
  });
  if (wrong == left.end() || *wrong == "--") {
    return std::nullopt;
  }
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options()) {
    for (const std::string& name : option->get_lnames()) {
      names.push_back("--" + name);
    }
  }
  return "unknown option " + with_passwords_hidden(*wrong) +
         did_you_mean(wrong->substr(0, wrong->find('=')), names);
}

// CLI11 quotes the arguments that it does not expect, such as the URL after --servers.
std::string without_passwords_of(std::span<const std::string> words, std::string message) {
  for (const std::string& word : words) {
    if (const auto at = message.find(word); at != std::string::npos) {
      message.replace(at, word.size(), with_passwords_hidden(word));
    }
  }
  return message;
}

}  // namespace

std::optional<int> parse_words(CLI::App& app, std::span<const std::string> words) {
  if (seer != nullptr) {
    (*seer)(app);
    return static_cast<int>(ExitStatus::ok);
  }
  if (const auto wrong = wrong_word(app, words)) {
    complain(with_help_pointer(*wrong, app.get_name() + " --help"));
    return static_cast<int>(ExitStatus::usage);
  }
  std::vector<std::string> reversed(words.rbegin(), words.rend());
  try {
    app.parse(std::move(reversed));
    if (const auto option = empty_option(app)) {
      complain(*option + " is empty; give it a value or omit it");
      return static_cast<int>(ExitStatus::usage);
    }
    return std::nullopt;
  } catch (const CLI::CallForHelp&) {
    return print(help_text(command_text(app)));
  } catch (const CLI::ParseError& error) {
    const auto cause =
        unknown_option_in(app).or_else([&] { return wrong_duration(app); }).or_else([&] {
          return unquoted_duration(app, words);
        });
    complain(with_help_pointer(cause.value_or(without_passwords_of(words, error.what())),
                               app.get_name() + " --help"));
    return static_cast<int>(ExitStatus::usage);
  }
}

std::optional<std::string> unquoted_duration(const CLI::App& app,
                                             std::span<const std::string> words) {
  for (const CLI::Option* option : app.get_options()) {
    if (!has_duration(*option)) {
      continue;
    }
    std::string text = option->results().back();
    const std::string joined = option->get_name() + '=' + text;
    auto word = std::ranges::find_if(
        words, [&](const std::string& one) { return one == text || one == joined; });
    std::optional<std::string> advice;
    while (word != words.end() && word + 1 != words.end()) {
      ++word;
      text += ' ' + *word;
      if (parse_idle_time(text, {}, "")) {
        advice = "a duration with spaces needs quotes: " + option->get_name() + " '" + text + "'";
      }
    }
    if (advice) {
      return advice;
    }
  }
  return std::nullopt;
}

std::string with_plain_dashes(const std::string& word) {
  for (const std::string_view dash : {"\u2013", "\u2014"}) {
    if (word.starts_with(dash)) {
      return "--" + word.substr(dash.size());
    }
  }
  return word;
}

void see_app(int (*run)(std::span<const std::string> words),
             const std::function<void(const CLI::App&)>& see) {
  bool seen = false;
  const std::function<void(const CLI::App&)> once = [&](const CLI::App& app) {
    see(app);
    seen = true;
  };
  seer = &once;
  static_cast<void>(run({}));
  seer = nullptr;
  INVARIANT(seen);
}

bool read_duration(const std::string& text, const DurationLimits& limits, const std::string& what,
                   std::chrono::milliseconds& value) {
  const auto parsed = parse_duration(text, limits, what);
  if (!parsed) {
    complain(parsed.error().text);
    return false;
  }
  value = *parsed;
  return true;
}

const CLI::Option* add_owner_option(CLI::App& app) {
  return app
      .add_option("--owner",
                  "hold the lock under this owner name instead of as the calling program")
      ->type_name("OWNER");
}

CLI::Option* add_key_option(CLI::App& app, const std::string& description) {
  const auto is_given = [](const std::string& key) {
    return key.empty() ? std::string("the key must not be empty") : std::string();
  };
  return app.add_option("--as")
      ->description(description + " (default: $DEXLOCK_AS)")
      ->type_name("KEY")
      ->check(is_given);
}

std::string reservation_key_in(const CLI::Option* option) {
  if (option != nullptr && option->count() > 0) {
    return option->as<std::string>();
  }
  const char* const from_environment = std::getenv("DEXLOCK_AS");
  return from_environment != nullptr ? from_environment : "";
}

std::optional<std::string> owner_in(const CLI::Option& option) {
  const char* const from_environment = std::getenv("DEXLOCK_OWNER");
  return option.count() > 0            ? std::optional(option.as<std::string>())
         : from_environment != nullptr ? std::optional<std::string>(from_environment)
                                       : std::nullopt;
}

}  // namespace dexlock
