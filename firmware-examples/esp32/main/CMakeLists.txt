idf_component_register(SRCS main.c device.c transport.c ../../holdfast.c INCLUDE_DIRS . ../..)
