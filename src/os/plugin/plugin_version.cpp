// A plugin contains this file, so that the program can refuse a plugin of another version.
extern "C" [[gnu::visibility("default")]] const char* dexlock_plugin_version() {
  return DEXLOCK_VERSION;
}
