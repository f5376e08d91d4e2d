if(NLOHMANN_JSON_INCLUDE)
  dexlock_store_adapter(s3 dexlock_http)
endif()
