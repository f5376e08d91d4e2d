if(DEXLOCK_HAS_KUBERNETES)
  dexlock_store_adapter(kubernetes ${DEXLOCK_LIBYAML} dexlock_http)
endif()
